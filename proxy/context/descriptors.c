#include "descriptors.h"

#include <fcntl.h>
#include <unistd.h>

#include "worker.h"

int64_t descriptors_end(const struct worker *w, enum descriptor_user user)
{
    return admission_descriptors(
        atomic_load_explicit(&w->proxy->room.descriptors, memory_order_relaxed),
        w->conf->repl.n_nodes, user);
}

bool descriptors_left(const struct worker *w, enum descriptor_user user)
{
    const int next = fcntl(uv_backend_fd(&w->loop.uv), F_DUPFD_CLOEXEC, 0);
    if (next < 0)
        return false;
    close(next);
    return next < descriptors_end(w, user);
}
