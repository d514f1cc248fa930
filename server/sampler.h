/* sampler: takes a sample of the member's metrics for the flight recorder (recorder/flight_recorder.h). It does so
 * at each full second of the wall clock, so that the samples of all members line up. It runs on the control loop,
 * and never waits for the node or a disk. */
#ifndef SERVER_SAMPLER_H
#define SERVER_SAMPLER_H

struct sampler;
struct server;

/* Starts the sampler and the recorder. Returns NULL if the recorder is off; the other functions accept NULL. */
struct sampler *sampler_start(struct server *server) __attribute__((warn_unused_result));
/* Takes a last sample. Call it before the engine stops. */
void sampler_stop(struct sampler *sampler);
/* Frees the sampler. The engine must have stopped, because it may still hold the sampler's task. */
void sampler_free(struct sampler *sampler);

#endif
