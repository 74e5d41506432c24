/* top_screen.h - takes the terminal for "dlockctl top", and gives it back as it was.
 *
 * The picture is on the alternate screen, and keys are read one by one, without an echo. Both must be undone before the
 * program ends or stops. So the signals that would do that are blocked, and read from a descriptor.
 *
 * A process has only one terminal, so the state is static. */
#pragma once

enum top_event {
        TOP_NOTHING,
        TOP_REDRAW, /* the size may have changed */
        TOP_END,
};

/* Takes the whole terminal. Returns a descriptor that is ready when something happened there, or -errno. */
int top_screen_begin(void);
/* Returns the next event: a key, a signal, or the loss of the terminal. It does not wait for one. */
enum top_event top_screen_hear(void);
/* Restores the terminal and the signal mask. Call it even if top_screen_begin() has failed. */
void top_screen_end(void);
/* Clears the screen for the next picture. */
void top_screen_clear(void);
