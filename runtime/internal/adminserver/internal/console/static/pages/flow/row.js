// Draws a card of a folded graph, in one line.
import { svg } from '../../lib/dom.js';
import { rate } from '../../lib/format.js';
import { summaryOf } from './card.js';
import { stageBox } from './layout.js';
import { fit, fonts, widthOf } from './text.js';

/** @typedef {import('./graph.js').Card} Card */
/** @typedef {import('./layout.js').Box} Box */

const pad = 8;

/** @param {Card} card @param {Box} box @param {import('../../lib/dom.js').Attrs} attrs */
export function drawRow(card, box, attrs) {
  const { stages } = card, figure = stages ? card.tag : card.topic ? rate(card.rate) : card.group?.stalled ? 'stalled' : card.figure;
  return [
    cell(card, box, { label: card.name, figure, font: 'name', room: stages ? stageBox(box, 0).x - box.x : box.w }, attrs),
    ...(stages ?? []).map((stage, i) => stage && cell(stage, stageBox(box, i), { label: stage.tag, figure: stage.figure, font: 'small' }, attrs)),
  ];
}

/** A label at the left and a figure at the right. @param {Card} card @param {Box} box @param {{label: string, figure: string, font: 'name' | 'small', room?: number}} text @param {import('../../lib/dom.js').Attrs} attrs */
function cell(card, { x, y, w, h }, { label, figure, font, room = w }, attrs) {
  const baseline = y + h / 2 + 4, right = fit(figure, room / 2, fonts.small);
  return svg('a', { key: card.id, class: ['flow-card flow-line', card.health, card.stages && 'flow-agent'], href: card.href, 'data-category': card.category, ...attrs },
    svg('title', null, summaryOf(card)),
    svg('rect', { class: 'flow-box', x: x + 0.5, y: y + 0.5, width: w - 1, height: h - 1, rx: 5 }),
    svg('text', { class: font === 'name' ? 'flow-name' : 'flow-reason', x: x + pad, y: baseline }, fit(label, room - 2.5 * pad - widthOf(right, fonts.small), fonts[font])),
    svg('text', { class: [font === 'name' ? 'flow-reason' : 'flow-figure', 'flow-end'], x: x + room - pad, y: baseline }, right));
}
