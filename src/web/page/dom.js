// dom.js - builds elements, and changes the page to them. Text is always text here: nothing parses HTML.

const SVG = 'http://www.w3.org/2000/svg';

/** element('p.small', 'text', another). The key of an element in a list stays with it.
 * @type {<What extends string>(what: What, ...content: Content[]) => Made<What>} */
function element(what, ...content) {
    const [tag, ...classes] = what.split('.');
    const made = document.createElement(tag);
    if (classes.length)
        made.className = classes.join(' ');
    made.append(...content.filter((each) => each !== null && each !== ''));
    return /** @type {Made<typeof what>} */ (made);
}

/** The first cell of a row, which names it.
 * @type {(...content: Content[]) => HTMLElement} */
function rowTitle(...content) {
    return Object.assign(element('th', ...content), { scope: 'row' });
}

/** @type {(tag: keyof SVGElementTagNameMap, attributes: Record<string, string | number>, ...content: Content[]) => SVGElement} */
function drawn(tag, attributes, ...content) {
    const made = document.createElementNS(SVG, tag);
    for (const [name, value] of Object.entries(attributes))
        made.setAttribute(name, String(value));
    made.append(...content);
    return made;
}

/** @type {(key: string, made: HTMLElement) => HTMLElement} */
function keyed(key, made) {
    made.dataset.key = key;
    return made;
}

/** A text from outside. Its direction of writing does not change what is around it, and a line may end behind a slash or @.
 * @type {(text: string) => HTMLElement} */
function foreign(text) {
    const parts = visible(text).split(/(?<=[/@])/);
    return element('bdi', ...parts.flatMap((part, place) => place && place < 9 ? [element('wbr'), part] : [part]));
}

/** Gives the parent this content. What is there already stays the same element, and with it the focus, the selection and the place on the screen.
 * @type {(parent: Element, ...content: (Keyed | string)[]) => void} */
function show(parent, ...content) {
    /** @type {Keyed[]} */
    const nodes = content.map((each) => typeof each === 'string' ? document.createTextNode(each) : each);
    const keys = new Set(nodes.map((each) => each.dataset?.key));
    /** @type {Map<string, Keyed>} */
    const kept = new Map();
    for (const child of /** @type {Keyed[]} */ ([...parent.children])) {
        if (child.dataset.key && keys.has(child.dataset.key))
            kept.set(child.dataset.key, child);
        else if (child.dataset.key)
            child.remove();
    }
    /** @type {Keyed} */
    let place = parent.firstChild;
    for (const wanted of nodes) {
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

/** @type {(node: Node, wanted: Node) => void} */
function become(node, wanted) {
    if (!(node instanceof Element && wanted instanceof Element)) {
        if (node.nodeValue !== wanted.nodeValue)
            node.nodeValue = wanted.nodeValue;
        return;
    }
    // What the reader has unfolded stays so.
    if (node instanceof HTMLDetailsElement)
        wanted.toggleAttribute('open', node.open);
    for (const { name } of [...node.attributes])
        if (!wanted.hasAttribute(name))
            node.removeAttribute(name);
    for (const { name, value } of wanted.attributes)
        if (node.getAttribute(name) !== value)
            node.setAttribute(name, value);
    show(node, ...wanted.childNodes);
}

/** @type {<Id extends keyof ElementsById>(id: Id) => ElementsById[Id]} */
function by(id) {
    return /** @type {ElementsById[typeof id]} */ (document.getElementById(id));
}
