// Package names hides the topics, groups and transactional ids that a caller may not describe, in
// the admin API's texts, JSON and metrics. A failure keeps its place under the name Hidden, so that
// nothing looks healthier to one caller than to another.
package names

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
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
