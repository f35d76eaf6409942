#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "proxy/core/raw_name.h"

static void every_byte_comes_back(void **state)
{
    char hex[RAW_NAME_HEX_ROOM], back[RAW_NAME_MAX + 1], name[RAW_NAME_MAX + 2] = "";
    (void)state;
    for (int byte = 1; byte <= UINT8_MAX; byte++) {
        memset(name, byte, RAW_NAME_MAX + 1);
        raw_name_encode(name, hex);
        assert_true(raw_name_decode(hex, back));
        name[RAW_NAME_MAX] = 0;
        assert_string_equal(back, name);
    }
}

static void other_text_is_refused(void **state)
{
    char name[RAW_NAME_MAX + 1], too_long[RAW_NAME_HEX_ROOM + 2] = "";
    const char *const texts[] = {NULL, "6", "6g", "6100", too_long};
    (void)state;
    memset(too_long, '6', sizeof(too_long) - 1);
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        assert_false(raw_name_decode(texts[i], name));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_byte_comes_back),
                                       cmocka_unit_test(other_text_is_refused)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
