#include "proxy/cli/cli.h"
#include "proxy/cli/cli_text.h"

int main(int argc, char **argv)
{
    cli_text_guard_stderr();
    return cli_main(argc, argv);
}
