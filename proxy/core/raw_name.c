#include "raw_name.h"

#include <string.h>

static const char digits[] = "0123456789abcdef";

void raw_name_encode(const char *name, char hex[RAW_NAME_HEX_ROOM])
{
    size_t i = 0;
    for (; i < RAW_NAME_MAX && name[i]; i++) {
        hex[2 * i] = digits[(unsigned char)name[i] >> 4];
        hex[2 * i + 1] = digits[(unsigned char)name[i] & 15];
    }
    hex[2 * i] = 0;
}

bool raw_name_decode(const char *hex, char name[RAW_NAME_MAX + 1])
{
    const size_t n = hex ? strspn(hex, digits) : 0;
    if (!hex || hex[n] || n % 2 || n / 2 > RAW_NAME_MAX)
        return false;
    for (size_t i = 0; i < n / 2; i++)
        name[i] = (char)((strchr(digits, hex[2 * i]) - digits) << 4 |
                         (strchr(digits, hex[2 * i + 1]) - digits));
    name[n / 2] = 0;
    return strlen(name) == n / 2;
}
