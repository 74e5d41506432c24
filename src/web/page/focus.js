// focus.js - keeps the keyboard's place when its element leaves the page, as when the last waiter gets its lock.

/** @type {() => Place} */
function placeOfFocus() {
    const focused = /** @type {HTMLElement} */ (document.activeElement);
    return { focused, card: focused.closest('section, header, dialog') };
}

/** Tries the element itself, then a link to the same lock in its card or in the table of locks, and at last its card.
 * @type {(place: Place) => void} */
function focusAgain({ focused, card }) {
    if (!card)
        return;
    const address = focused.getAttribute('href');
    const links = [card, by('locks')].flatMap((part) => [...part.querySelectorAll('a')]);
    card.tabIndex = -1;
    for (const each of [focused, ...links.filter((link) => link.getAttribute('href') === address), card]) {
        each.focus({ preventScroll: true });
        if (document.activeElement === each)
            return;
    }
}

/** @type {(draw: () => void) => void} */
function keepingFocus(draw) {
    const place = placeOfFocus();
    draw();
    if (document.activeElement === document.body)
        focusAgain(place);
}
