// rules.js - who may acquire which locks. The card is hidden while there is no rule.

/** A longer word may be broken anywhere, because no column could hold it. */
const WHOLE_LETTERS = 24;

/** @type {Api.Rules['rules']} */
let rules = [];

const rulesLoad = new Repeated(async (signal) => {
    ({ rules } = await ask('v1/rules', {}, signal));
}, 5 * SECOND);

/** A line ends only behind a space or a slash, so that a long rule does not squeeze the words of the other columns.
 * @type {(text: string) => HTMLElement} */
function inWholeWords(text) {
    const words = visible(text).split(/(?<=[/ ])/);
    return element('bdi', ...words.flatMap((word) => [element(word.length > WHOLE_LETTERS ? 'span.long' : 'span.word', word), element('wbr')]));
}

/** @type {(rule: Api.Rules['rules'][number]) => HTMLElement} */
function ruleRow({ locks, who, set_by: setBy, set_wall_ms: since }) {
    const author = Object.assign(element('td', inWholeWords(setBy)), { title: `since ${clock(since)}` });
    return keyed(locks, element('tr', rowTitle(inWholeWords(locks)), element('td', inWholeWords(who.join(', '))), author));
}

/** If three columns of whole words do not fit, each rule takes a few lines. */
function showRules() {
    by('rules').hidden = !rules.length;
    by('rules').querySelector('p').hidden = rules.some(({ locks }) => locks === '*');
    show(by('rules').querySelector('tbody'), ...rules.map(ruleRow));
    if (!rules.length)
        return;
    const frame = by('rules').querySelector('div');
    frame.className = '';
    frame.className = frame.scrollWidth > frame.clientWidth ? 'stacked' : '';
}
