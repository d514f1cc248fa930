/* linker_wrap: declares a function whose calls the linker redirects, because LAB_HOOKS in module.am names it. */
#ifndef TUI_LAB_STAGE_LINKER_WRAP_H
#define TUI_LAB_STAGE_LINKER_WRAP_H

/* Calls of NAME from other files go to hook_NAME, and calls of real_NAME to NAME. */
#define HOOK(name)                                                                                           \
    __typeof__(name) hook_##name __asm__("__wrap_" #name);                                                   \
    __typeof__(name) real_##name __asm__("__real_" #name)

#endif
