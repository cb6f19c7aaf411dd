// Package names hides the topics, groups and transactional ids that a caller may not describe, in
// the admin API's texts, JSON and metrics. A failure keeps its place under the name Hidden, so that
// nothing looks healthier to one caller than to another.
package names

import (
	"bytes"
	"encoding/json/jsontext"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// Hidden stands for a name. No topic can have it.
const Hidden = "(hidden)"

// Filter is what one caller may describe. A nil Filter hides nothing.
type Filter struct {
	Topic, Group, TransactionalID func(name string) bool
	// ListsGroups shows the names of all groups, as Kafka's ListGroups would, but not their metrics.
	ListsGroups bool
	// Exists tells a topic's name from other words.
	Exists func(topic string) bool
}

func (f *Filter) namesGroup(name string) bool { return f.ListsGroups || f.Group(name) }

// HidesActor reports whether path is that of a hidden topic's partition.
func (f *Filter) HidesActor(path string) bool {
	rest, isPartition := strings.CutPrefix(path, "broker/partition/")
	partition, _, _ := strings.Cut(rest, "/")
	topic, _ := splitPartition(partition)
	return f != nil && isPartition && !f.Topic(topic)
}

// splitPartition splits "orders-3" into "orders" and "-3". Without a number, index is "".
func splitPartition(name string) (topic, index string) {
	at := strings.LastIndexByte(name, '-')
	if _, err := strconv.ParseUint(name[at+1:], 10, 31); at < 1 || err != nil {
		return name, ""
	}
	return name[:at], name[at:]
}

var (
	// labelled matches a name after its type: group "a", --group a, Group:a, group/a, group a.
	// The groups are what precedes the type, the type, the separator, and the name.
	labelled = regexp.MustCompile(`(?i)(--|\b(?:file |sink )?)(topic|group|transactional[ -]?id)([ :/])("(?:[^"\\]|\\.)*"|'[^']*'|\S*[^\s:;,.)])`)
	// word matches what may be a topic's name, without the full stop of its sentence.
	word = regexp.MustCompile(`[\w.-]*[\w-]`)
	// notNames follow "group" in sentences that do not name one.
	notNames = strings.Fields("a and are as at by can cannot coordinator does for from has id in is may must of offsets on or that the to was which will with")
)

// Text hides the names in a reason or an error: those of the cluster's topics, and any that follow their type.
func (f *Filter) Text(text string) string {
	if f == nil {
		return text
	}
	text = labelled.ReplaceAllStringFunc(text, f.hideLabelled)
	return word.ReplaceAllStringFunc(text, f.hideTopic)
}

func (f *Filter) hideLabelled(match string) string {
	m := labelled.FindStringSubmatch(match)
	before, kind, separator, written := m[1], strings.ToLower(m[2]), m[3], m[4]
	name, err := strconv.Unquote(written)
	if err != nil {
		name = strings.Trim(written, "'")
	}
	inSentence := before != "--" && separator == " " && name == written
	var visible bool
	switch {
	case len(before) > len("--"): // a file group or a sink group
		visible = true
	case name+")" == Hidden, inSentence && slices.Contains(notNames, name):
		visible = true
	case kind == "topic":
		name, _, _ = strings.Cut(name, "/")   // a partition may follow
		visible = inSentence || f.Topic(name) // hideTopic knows which words are names
	case kind == "group":
		visible = f.namesGroup(name)
	default:
		visible = f.TransactionalID(name)
	}
	if visible {
		return match
	}
	return strings.TrimSuffix(match, written) + Hidden
}

// hideTopic hides a word that is a topic of the cluster, or a partition of one.
func (f *Filter) hideTopic(word string) string {
	if f.Exists(word) && !f.Topic(word) {
		return Hidden
	}
	if topic, index := splitPartition(word); index != "" && f.Exists(topic) && !f.Topic(topic) && !f.Exists(word) {
		return Hidden + index
	}
	return word
}

// Gatherer returns the series of all without those of hidden groups and partitions. Those of whole
// hidden topics are summed under the topic other, so that alerts on offline partitions still fire.
func (f *Filter) Gatherer(all prometheus.Gatherer, other string) prometheus.Gatherer {
	if f == nil {
		return all
	}
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		families, err := all.Gather()
		for _, family := range families {
			if family.GetName() != "sluice_java_counter" { // its group is one of Flume's counters
				family.Metric = f.series(family.Metric, other)
			}
		}
		return slices.DeleteFunc(families, func(family *dto.MetricFamily) bool { return len(family.Metric) == 0 }), err
	})
}

func (f *Filter) series(all []*dto.Metric, other string) (kept []*dto.Metric) {
	sums := map[string]*dto.Metric{} // by labels
	for _, m := range all {
		topic, group := labelOf(m, "topic"), labelOf(m, "group")
		switch {
		case group != "" && !f.Group(group):
		case topic == "" || topic != other && f.Topic(topic):
			kept = append(kept, m)
		case topic != other && (group != "" || labelOf(m, "partition") != ""): // offsets and ages have no sum
		default:
			key := relabel(m, other)
			if sum := sums[key]; sum != nil {
				add(sum, m)
				continue
			}
			sums[key] = m
			kept = append(kept, m)
		}
	}
	return kept
}

func labelOf(m *dto.Metric, name string) string {
	for _, label := range m.Label {
		if label.GetName() == name {
			return label.GetValue()
		}
	}
	return ""
}

// relabel gives m another topic, and returns the values of its labels.
func relabel(m *dto.Metric, topic string) string {
	m.Label = slices.Clone(m.Label) // collectors may share them
	var values []string
	for i, label := range m.Label {
		if label.GetName() == "topic" {
			m.Label[i] = &dto.LabelPair{Name: label.Name, Value: &topic}
		}
		values = append(values, m.Label[i].GetValue())
	}
	return strings.Join(values, "\x00")
}

func add(sum, m *dto.Metric) {
	switch {
	case sum.Gauge != nil:
		sum.Gauge = &dto.Gauge{Value: new(sum.Gauge.GetValue() + m.Gauge.GetValue())}
	case sum.Counter != nil:
		sum.Counter = &dto.Counter{Value: new(sum.Counter.GetValue() + m.Counter.GetValue())}
	case sum.Untyped != nil:
		sum.Untyped = &dto.Untyped{Value: new(sum.Untyped.GetValue() + m.Untyped.GetValue())}
	}
}

// JSON hides the names in an answer. It goes by the API's conventions:
//
//   - The fields topic and group hold a name.
//   - The fields topics and groups hold names, or are keyed by them. Hidden ones are left out.
//   - An id or a path is topic:NAME, group:NAME, or the same with a slash.
//   - Lists hold partitions as NAME-INDEX.
//   - A string with a space is a text. Any other is left alone: a state may be spelled like a topic.
func (f *Filter) JSON(answer []byte) ([]byte, error) {
	if f == nil {
		return answer, nil
	}
	var out bytes.Buffer
	c := copier{f, jsontext.NewDecoder(bytes.NewReader(answer)), jsontext.NewEncoder(&out, jsontext.EscapeForHTML(true))}
	err := c.value(place{})
	return bytes.TrimSuffix(out.Bytes(), []byte("\n")), err
}

// place is where a value stands.
type place struct {
	parent, field string // the names of the two innermost fields
	lists         int    // arrays inside field
}

type copier struct {
	*Filter
	in  *jsontext.Decoder
	out *jsontext.Encoder
}

func (c copier) value(at place) error {
	token, err := c.in.ReadToken()
	if err != nil {
		return err
	}
	kind := token.Kind()
	if kind == jsontext.KindString {
		text := token.String()
		if at.lists == 1 && c.leavesOut(at.field, text) {
			return nil
		}
		return c.out.WriteToken(jsontext.String(c.hide(at, text)))
	}
	if err := c.out.WriteToken(token); err != nil {
		return err
	}
	switch kind {
	case jsontext.KindBeginArray:
		at.lists++
		return c.until(jsontext.KindEndArray, func() error { return c.value(at) })
	case jsontext.KindBeginObject:
		return c.until(jsontext.KindEndObject, func() error { return c.member(at) })
	}
	return nil
}

// until calls next for each element of an array or an object, and copies its end.
func (c copier) until(end jsontext.Kind, next func() error) error {
	for c.in.PeekKind() != end {
		if err := next(); err != nil {
			return err
		}
	}
	return c.value(place{})
}

func (c copier) member(of place) error {
	token, err := c.in.ReadToken()
	if err != nil {
		return err
	}
	key := token.String()
	if of.lists == 0 && c.leavesOut(of.field, key) {
		return c.in.SkipValue()
	}
	if err := c.out.WriteToken(jsontext.String(key)); err != nil {
		return err
	}
	return c.value(place{parent: of.field, field: key})
}

func (f *Filter) leavesOut(field, name string) bool {
	return field == "topics" && !f.Topic(name) || field == "groups" && !f.namesGroup(name)
}

func (f *Filter) hide(at place, text string) string {
	visible := true
	switch {
	case text == "":
	case at.field == "topic":
		visible = f.Topic(text)
	case at.field == "group" && at.parent != "sinks": // a sink's is its sink group
		visible = f.namesGroup(text)
	case at.field == "name" || at.field == "groups": // what has it was filtered as a whole
	default:
		return f.hideOther(at, text)
	}
	if !visible {
		return Hidden
	}
	return text
}

func (f *Filter) hideOther(at place, text string) string {
	for _, prefix := range []string{"group:", "group/"} {
		if group, ok := strings.CutPrefix(text, prefix); ok && f.namesGroup(group) {
			return text
		} else if ok {
			return prefix + Hidden
		}
	}
	_, index := splitPartition(text)
	isPartition := index != "" && (at.lists > 0 || at.field == "partition")
	if isPartition || strings.ContainsAny(text, " \n") || strings.HasPrefix(text, "topic:") || strings.HasPrefix(text, "topic/") || strings.Contains(text, "partition/") {
		return f.Text(text)
	}
	return text
}
