/* lab: `etcdtop lab`, the Raft laboratory: its command line and its terminal. */
#ifndef TUI_LAB_PROGRAM_LAB_H
#define TUI_LAB_PROGRAM_LAB_H

struct stage_external_run;

/* `arguments` are the words after "lab". Returns the exit status. */
int lab_main(int count, char **arguments);
/* Like lab_main, but shows a run that another program supplies, such as a seed of the simulator's tests. */
int lab_open(const struct stage_external_run *external, int count, char **arguments);

#endif
