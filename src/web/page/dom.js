// dom.js - builds elements, and changes the page to them. Text is always text here: nothing parses HTML.

const SVG = 'http://www.w3.org/2000/svg';

/** element('p.small', 'text', another). The key of an element in a list stays with it. */
function element(what, ...content) {
    const [tag, ...classes] = what.split('.');
    const made = document.createElement(tag);
    if (classes.length)
        made.className = classes.join(' ');
    made.append(...content.filter((each) => each !== null && each !== ''));
    return made;
}

/** The first cell of a row, which names it. */
function rowTitle(...content) {
    return Object.assign(element('th', ...content), { scope: 'row' });
}

function drawn(tag, attributes, ...content) {
    const made = document.createElementNS(SVG, tag);
    for (const [name, value] of Object.entries(attributes))
        made.setAttribute(name, value);
    made.append(...content);
    return made;
}

function keyed(key, made) {
    made.dataset.key = key;
    return made;
}

/** A text from outside. Its direction of writing does not change what is around it, and a line may end behind a slash or @. */
function foreign(text) {
    const parts = visible(text).split(/(?<=[/@])/);
    return element('bdi', ...parts.flatMap((part, place) => place && place < 9 ? [element('wbr'), part] : [part]));
}

/** Gives the parent this content. What is there already stays the same element, and with it the focus, the selection and the place on the screen. */
function show(parent, ...content) {
    const keys = new Map(content.map((each) => [each.dataset?.key, each]));
    const kept = new Map();
    for (const child of [...parent.children]) {
        if (child.dataset.key && keys.has(child.dataset.key))
            kept.set(child.dataset.key, child);
        else if (child.dataset.key)
            child.remove();
    }
    let place = parent.firstChild;
    for (const each of content) {
        const wanted = typeof each === 'string' ? document.createTextNode(each) : each;
        const key = wanted.dataset?.key;
        const same = key ? kept.get(key) : place && !place.dataset?.key && place.nodeName === wanted.nodeName && place;
        if (same === place && same)
            place = place.nextSibling;
        else
            parent.insertBefore(same || wanted, place);
        if (same)
            become(same, wanted);
    }
    while (place) {
        const next = place.nextSibling;
        place.remove();
        place = next;
    }
}

function become(node, wanted) {
    if (node.nodeType === Node.TEXT_NODE) {
        if (node.data !== wanted.data)
            node.data = wanted.data;
        return;
    }
    for (const { name } of [...node.attributes])
        if (!wanted.hasAttribute(name))
            node.removeAttribute(name);
    for (const { name, value } of wanted.attributes)
        if (node.getAttribute(name) !== value)
            node.setAttribute(name, value);
    show(node, ...wanted.childNodes);
}

function by(id) {
    return document.getElementById(id);
}
