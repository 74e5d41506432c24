// copy.js - commands for a terminal, each with a button that copies it.

const COPIED_SHOWN = 2 * SECOND;

let copied = '';                    // the command whose button says so
let copiedTimer = 0;

/** @type {(command: string) => HTMLElement[]} */
function copyable(command) {
    const button = Object.assign(element('button.copy', copied === command ? 'Copied' : 'Copy'), { type: 'button', value: command });
    return [element('code', foreign(command)), button];
}

/** Only a page from this host or over HTTPS has navigator.clipboard. If nothing works, the command stays selected.
 * @type {(button: HTMLButtonElement) => Promise<boolean>} */
async function copyCommand(button) {
    try {
        await navigator.clipboard.writeText(button.value);
        return true;
    } catch {
        getSelection().selectAllChildren(button.previousElementSibling);
        return document.execCommand('copy');
    }
}

// show() keeps elements and changes their content, so a button cannot have a listener of its own.
document.addEventListener('click', async ({ target }) => {
    if (!(target instanceof HTMLButtonElement) || !target.classList.contains('copy') || !await copyCommand(target))
        return;
    copied = target.value;
    render();
    clearTimeout(copiedTimer);
    copiedTimer = setTimeout(() => {
        copied = '';
        changed();
    }, COPIED_SHOWN);
});
