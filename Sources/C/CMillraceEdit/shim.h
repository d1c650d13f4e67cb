#include <histedit.h>
#include <stdio.h>

// Swift cannot call libedit's variadic functions.

static inline char *millrace_edit_prompt(EditLine *editor) {
    void *text = NULL;
    el_get(editor, EL_CLIENTDATA, &text);
    return text;
}

/// Creates an editor with Emacs keys that reads standard input and draws on standard error.
static inline EditLine *millrace_edit_open(History *entries, int size) {
    HistEvent event;
    history(entries, &event, H_SETSIZE, size);
    history(entries, &event, H_SETUNIQUE, 1);
    EditLine *editor = el_init("millrace", stdin, stderr, stderr);
    if (!editor) return NULL;
    el_set(editor, EL_EDITOR, "emacs");
    el_set(editor, EL_PROMPT, millrace_edit_prompt);
    el_set(editor, EL_HIST, history, entries);
    el_set(editor, EL_BIND, "^I", "ed-insert", NULL);
    el_set(editor, EL_BIND, "^R", "em-inc-search-prev", NULL);
    el_set(editor, EL_BIND, "^W", "ed-delete-prev-word", NULL);
    el_set(editor, EL_BIND, "\\e[3~", "ed-delete-next-char", NULL);
    el_source(editor, NULL);
    return editor;
}

/// Reads a line. Returns NULL at the end of the input and after a signal.
static inline const char *millrace_edit_read(EditLine *editor, const char *prompt) {
    int count;
    el_set(editor, EL_CLIENTDATA, prompt);
    el_resize(editor);
    return el_gets(editor, &count);
}

/// Runs H_ENTER, H_LOAD or H_SAVE.
static inline int millrace_edit_history(History *entries, int operation, const char *text) {
    HistEvent event;
    return history(entries, &event, operation, text);
}
