/* Why the data plane asks for a sample of the nodes' WAL positions, the least urgent first. */
#ifndef TANIST_CORE_SAMPLE_NEED_H
#define TANIST_CORE_SAMPLE_NEED_H

enum sample_need {
    SAMPLE_NONE = 0,
    SAMPLE_OF_USE, /* Nobody waits, but a sample within some ten milliseconds would spare a wait. */
    SAMPLE_REBALANCE, /* A session waits to choose another replica. */
    SAMPLE_AWAITED,   /* A session waits for what it wrote or saw. */
    SAMPLE_VISIBLE,   /* It must also know what the primary shows (observe/visible.h). */
    SAMPLE_NR
};

#endif
