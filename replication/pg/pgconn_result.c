#include "pgconn_private.h"

int pgresult_rows(const struct pgresult *r)
{
    return PQntuples(r->res);
}

int pgresult_cols(const struct pgresult *r)
{
    return PQnfields(r->res);
}

const char *pgresult_text(const struct pgresult *r, int row, int col)
{
    if (row < 0 || row >= PQntuples(r->res) || col < 0 || col >= PQnfields(r->res))
        return NULL;
    return PQgetisnull(r->res, row, col) ? NULL : PQgetvalue(r->res, row, col);
}
