// Draws one source, channel, sink, topic or group.
import { svg } from '../../lib/dom.js';
import { count } from '../../lib/format.js';
import { nodeColor } from '../../lib/ui.js';
import { fit, fonts, widthOf, wrap } from './text.js';

/** @typedef {import('./graph.js').Card} Card */
/**
 * What all cards share.
 * @typedef {object} Scene
 * @property {boolean} roomy few enough topics for a lane per partition
 * @property {boolean} stacked no column says what a card is
 * @property {Map<number, string>} nodeNames by broker id
 * @property {Map<string, number[]>} trends the latest rates, or of a group its lag, by card
 */

const pad = 10, head = 27, foot = 27, strip = 16, lanePitch = 13, lanesMax = 8, lineHeight = 15, reasonLinesMax = 3;

/** @param {Card} card @param {Scene} scene */
const lanesOf = ({ topic }, scene) => (topic && scene.roomy && topic.partitions <= lanesMax ? topic.partitions : 0);
/** @param {Card} card @param {Scene} scene */
const bodyHeight = (card, scene) => Math.max(strip, lanesOf(card, scene) * lanePitch);
/** @param {Card} card @param {number} width */
const reasonLines = (card, width) => (card.health === 'ok' ? [] : wrap(card.reason, width - 2 * pad, reasonLinesMax));

/** @param {Card} card @param {number} width @param {Scene} scene */
export function cardHeight(card, width, scene) {
  const lines = reasonLines(card, width).length;
  return head + bodyHeight(card, scene) + foot + (lines ? lines * lineHeight + 12 : 0);
}

/** Its tooltip and accessible name. @param {Card} card */
export const summaryOf = (card) => [`${card.category} ${card.name}`, card.tag, card.figure, card.aside, card.reason].filter(Boolean).join(', ');

/** @param {Card} card @param {import('./layout.js').Box} box @param {Scene} scene @param {import('../../lib/dom.js').Attrs} attrs */
export function drawCard(card, { x, y, w, h }, scene, attrs) {
  const inner = w - 2 * pad, bottom = head + bodyHeight(card, scene) + foot, lines = reasonLines(card, w);
  const tag = fit(scene.stacked ? `${card.category} · ${card.tag}` : card.tag, inner * 0.55, fonts.small);
  // A long name is worth more than its tag.
  const crowded = widthOf(card.name, fonts.name) + widthOf(tag, fonts.small) + 8 > inner;
  const lesser = card.aside || (crowded ? tag : '');
  const aside = [lesser, lesser.split(' · ')[0]].find((text) => widthOf(card.figure + text, fonts.small) + 8 <= inner);
  return svg('a', { key: card.id, class: ['flow-card', card.health], href: card.href, 'data-category': card.category, ...attrs },
    svg('title', null, summaryOf(card)),
    svg('g', { transform: `translate(${x} ${y})` },
      svg('rect', { class: 'flow-box', x: 0.5, y: 0.5, width: w - 1, height: h - 1, rx: 7 }),
      svg('text', { class: 'flow-name', x: pad, y: 19 }, fit(card.name, inner, fonts.name)),
      !crowded && svg('text', { class: 'flow-tag flow-end', x: w - pad, y: 19 }, tag),
      svg('g', { class: 'flow-body', transform: `translate(${pad} ${head})` }, body(card, inner, scene)),
      svg('text', { class: 'flow-figure', x: pad, y: bottom - 10 }, card.figure),
      svg('text', { class: ['flow-aside flow-end', Boolean(card.component?.deadLetters) && 'alarming'], x: w - pad, y: bottom - 10 }, aside),
      lines.length > 0 && svg('path', { class: 'flow-rule', d: `M0 ${bottom}h${w}` }),
      lines.map((line, i) => svg('text', { class: 'flow-reason', x: pad, y: bottom + 17 + i * lineHeight }, line))));
}

/** @param {Card} card @param {number} width @param {Scene} scene */
function body(card, width, scene) {
  if (card.topic) return lanesOf(card, scene) ? lanes(card.topic, width, scene) : cells(card.topic, width);
  if (card.component?.category === 'channel') return tube(card.component, width);
  return trend(scene.trends.get(card.id) ?? [], width);
}

/** A channel's fill. Anything at all shows as a sliver. @param {API.ComponentState} channel @param {number} width */
function tube({ fill, size }, width) {
  return [
    svg('rect', { class: 'flow-tube', y: 2, width, height: 12, rx: 6 }),
    svg('rect', {
      class: ['flow-fill', fill >= 0.9 ? 'full' : fill >= 0.75 && 'filling'], x: 2, y: 4, height: 8, rx: 4,
      width: size > 0 ? Math.max(8, (width - 4) * Math.min(1, fill)) : 0,
    }),
  ];
}

/** A lane per partition, in its leader's colour. @param {API.TopicState} topic @param {number} width @param {Scene} scene */
function lanes(topic, width, scene) {
  const leaders = topic.leaders ?? [];
  const names = leaders.map((id) => (id < 0 ? 'none' : fit(scene.nodeNames.get(id) ?? String(id), width / 3, fonts.small)));
  const length = width - 18 - Math.max(...names.map((name) => widthOf(name, fonts.small)));
  return leaders.map((id, i) => svg('g', { class: ['flow-lane', id < 0 && 'offline'], transform: `translate(0 ${i * lanePitch + 3})` },
    svg('text', { y: 7 }, i),
    svg('rect', { x: 12, y: 1, width: length, height: 5, rx: 2.5, style: { color: nodeColor(id) } }),
    svg('text', { class: 'flow-end', x: width, y: 7 }, names[i])));
}

/** The same in one row. The overview has the leaders of the first partitions only. @param {API.TopicState} topic @param {number} width */
function cells(topic, width) {
  const leaders = topic.leaders ?? [], more = topic.partitions > leaders.length ? `+${count(topic.partitions - leaders.length)}` : '';
  const pitch = (width + 2 - (more ? widthOf(more, fonts.small) + 4 : 0)) / leaders.length;
  return [
    leaders.map((id, i) => svg('g', { class: ['flow-lane', id < 0 && 'offline'] },
      svg('rect', { x: i * pitch, y: 4, width: pitch - (pitch > 6 ? 2 : 1), height: 9, rx: pitch > 6 ? 2 : 1, style: { color: nodeColor(id) } }))),
    more && svg('text', { class: 'flow-tag flow-end', x: width, y: 13 }, more),
  ];
}

/** The latest value is at the right. @param {number[]} values @param {number} width */
function trend(values, width) {
  const top = Math.max(...values, 0) || 1, step = width / Math.max(8, values.length - 1), start = width - step * (values.length - 1);
  const line = values.map((v, i) => `${(start + i * step).toFixed(1)} ${(strip - 1 - ((strip - 4) * v) / top).toFixed(1)}`).join('L');
  return [
    svg('path', { class: 'flow-baseline', d: `M0 ${strip - 0.5}h${width}` }),
    values.length > 1 && [svg('path', { class: 'chart-area', d: `M${start} ${strip}L${line}V${strip}Z` }), svg('path', { class: 'chart-line', d: `M${line}` })],
  ];
}
