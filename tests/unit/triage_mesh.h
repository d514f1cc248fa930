/* The cluster of triage_cluster.h, with members that report on their links as ours do. */
#ifndef TESTS_TRIAGE_MESH_H
#define TESTS_TRIAGE_MESH_H

#include "tests/unit/triage_cluster.h"

#define TEXT(literal) ((char *)(uintptr_t)(literal))

static inline void assert_has(const char *text, const char *part)
{
    if (strstr(text, part) == NULL) fail_msg("\"%s\" lacks \"%s\"", text, part);
}

/* Every member reports a link to each other one. */
struct mesh {
    Cetcdpb__Report reports[MEMBERS];
    Cetcdpb__Link links[MEMBERS][MEMBERS], *lists[MEMBERS][MEMBERS];
};

static inline void mesh_init(struct mesh *mesh)
{
    for (size_t i = 0; i < MEMBERS; i++) {
        mesh->reports[i] = healthy_report(i + 1);
        mesh->reports[i].links = mesh->lists[i];
        for (size_t k = 0; k < MEMBERS; k++) {
            cetcdpb__link__init(&mesh->links[i][k]);
            mesh->links[i][k].peer = k + 1;
            mesh->links[i][k].age = 60000;
            mesh->links[i][k].round_trip_us = 200;
            if (k != i) mesh->lists[i][mesh->reports[i].n_links++] = &mesh->links[i][k];
        }
    }
}

static inline void tell_mesh(struct model *model, struct mesh *mesh)
{
    Cetcdpb__Report *others[] = {&mesh->reports[1], &mesh->reports[2]};
    Cetcdpb__ConditionsResponse response = CETCDPB__CONDITIONS_RESPONSE__INIT;
    response.report = &mesh->reports[0];
    response.others = others;
    response.n_others = 2;
    refresh(model);
    model_apply_conditions(model, 1, &response, now);
    refresh(model);
}

static inline const struct model_finding *hear_mesh(struct model *model, struct mesh *mesh)
{
    tell_mesh(model, mesh);
    assert_int_equal(model->finding_count, 1);
    return &model->findings[0];
}

#endif
