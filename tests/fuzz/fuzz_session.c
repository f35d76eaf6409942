/* Whole sessions, as bytes from clients and from nodes, through the real workers. script.h describes
 * the input. */
#include "script.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    script_run((struct slice){(const char *)data, size}, (struct slice){0});
    return 0;
}
