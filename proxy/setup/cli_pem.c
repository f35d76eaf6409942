/* `tanist --pem`, which cli.h describes. */
#include <stdio.h>
#include <string.h>

#include "proxy/cli/cli.h"
#include "proxy/net/certificate_make.h"
#include "proxy/wire/crypto.h"

enum { INPUT_MAX = 64 * 1024, DAYS_MAX = 100000 };
enum { ARG_SUBJECT = 0, ARG_DAYS, ARG_USES, ARG_NAMES, ARG_NR };

static unsigned uses_of(const char *list)
{
    return (str_list_index(list, "server") >= 0 ? CERTIFICATE_SERVER : 0U) |
           (str_list_index(list, "client") >= 0 ? CERTIFICATE_CLIENT : 0U) |
           (str_list_index(list, "authority") >= 0 ? CERTIFICATE_AUTHORITY : 0U);
}

static const char *text_behind(const char *text, const char *prefix)
{
    return slice_starts(slice_of(text), prefix) ? text + strlen(prefix) : NULL;
}

static int make_certificate(char **argv, char input[INPUT_MAX], struct strbuf *out, struct err *e)
{
    uint64_t days = 0;
    struct certificate_request r = {.key = input,
                                    .common_name = text_behind(argv[ARG_SUBJECT], "CN="),
                                    .organization = text_behind(argv[ARG_SUBJECT], "O="),
                                    .names = argv[ARG_NAMES],
                                    .uses = uses_of(argv[ARG_USES])};
    if (!(r.common_name || r.organization) || !r.uses || !str_to_u64(argv[ARG_DAYS], &days) ||
        days < 1 || days > DAYS_MAX)
        return err_set(e, ERR_INVALID, "the subject, the days or the uses are not valid");
    r.days = (int)days;
    /* Three zeros stay behind the input, so that a missing text is empty. */
    if (fread(input, 1, INPUT_MAX - 3, stdin) == 0 || !feof(stdin))
        return err_set(e, ERR_INVALID, "the keys are missing or too long");
    const char *signer_key = input + strlen(input) + 1;
    r.signer_certificates = signer_key + strlen(signer_key) + 1;
    r.signer_key = *signer_key || *r.signer_certificates ? signer_key : NULL;
    return certificate_make(&r, out, e);
}

int cli_pem(int argc, char **argv)
{
    char input[INPUT_MAX] = "", text[CERTIFICATE_TEXT_MAX];
    struct strbuf out;
    struct err e = {0};
    strbuf_init(&out, text, sizeof text);
    int rc = argc == 0        ? certificate_make_key(&out, &e)
             : argc == ARG_NR ? make_certificate(argv, input, &out, &e)
                              : err_set(&e, ERR_INVALID, "--pem is for hooks/setup");
    if (rc == 0 && (fwrite(text, 1, out.n, stdout) != out.n || fflush(stdout) != 0))
        rc = err_set(&e, ERR_IO, "cannot write the result");
    if (rc != 0)
        fprintf(stderr, "tanist: %s\n", e.text);
    crypto_wipe(input, sizeof input);
    crypto_wipe(text, sizeof text);
    return rc == 0 ? CLI_OK : CLI_USAGE;
}
