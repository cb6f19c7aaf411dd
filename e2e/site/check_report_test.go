package site

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// report is what a recovery has promised. All else must be as it was.
type report struct {
	// complete promises everything. Otherwise it is what was acknowledged before point, or lies below ends.
	complete bool
	point    time.Time
	ends     map[logID]int64
	// linked says that the state has come over a link, from a cluster that still exists.
	linked bool
	// redeployed says that each side has versions of its own in the topologies' histories, as from a failback on.
	redeployed bool
}

// write is a record that was sent, in a transaction only if that was to commit.
type write struct {
	logID
	entry
	// acked is when it was known to be committed. If it is zero, the partition and the offset are unknown.
	acked time.Time
	// owed says that a host has it, and must deliver it.
	owed bool
}

func writeOf(r *kgo.Record) write {
	return write{logID: logID{r.Topic, r.Partition}, entry: entryOf(r)}
}

// content identifies a write.
type content struct{ topic, key, value string }

func (w *write) content() content { return content{w.topic, w.key, w.value} }

func (r report) String() string {
	if r.complete {
		return "everything"
	}
	return "up to " + r.point.Format(time.StampMilli)
}

func (r report) covers(t time.Time) bool { return r.complete || t.Before(r.point) }

func (r report) promises(w *write) bool {
	if w.owed || w.acked.IsZero() {
		return w.owed
	}
	// The marker of a transaction may lie beyond the end.
	return r.covers(w.acked) || w.offset < r.ends[w.logID] && w.topic != "invoices"
}

// The items that need not be equal.
var (
	// expiring ones are left by clients and hosts that have gone.
	expiring = regexp.MustCompile(`^(transactional-id |fleet-host spot-)`)
	// moving offsets are those of agents, which go on by themselves. Their outputs are checked instead.
	moving = regexp.MustCompile(`^group-offsets (relay |sluice\.)`)
	// versions change with each deployment.
	versions = regexp.MustCompile(`^(topology-history|fleet-rollout) `)
	// ownItems are those that each side of a link has for itself.
	ownItems = regexp.MustCompile(`^(link|mirror |node-config |user admin$|topic(-config)? (scratch|\S+\.cut-))`)
	// tierConfigs are those that a standby without a tier cannot have.
	tierConfigs = regexp.MustCompile(`^topic-config \S+ (remote|local)\.`)
)

// checkItems wants each item as in last, or as in known if last is after the point.
func (r report) checkItems(got, known, last items) (err error) {
	if r.covers(last.at) {
		known = last
	}
	all := maps.Clone(got.digests)
	maps.Copy(all, last.digests)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		digest := got.digests[name]
		switch {
		case digest == known.digests[name], digest == last.digests[name]:
		case expiring.MatchString(name) && name != "transactional-id "+billing:
		case moving.MatchString(name):
		case r.linked && (ownItems.MatchString(name) || tierConfigs.MatchString(name)):
		case r.redeployed && versions.MatchString(name):
		case !r.complete && digest != "" && name == "group-offsets "+billing+" sales": // the shop checks them
		case !r.covers(last.at) && name == "fleet-rollout web": // it has stages in between
		default:
			err = errors.Join(err, fmt.Errorf("%s is %q, and was %q", name, digest, last.digests[name]))
		}
	}
	return err
}

// checkLogs wants the known records at their offsets, and after them only writes: each at most
// once, and those that are promised where they were acknowledged.
func (r report) checkLogs(got, known logs, writes []*write) (err error) {
	pending, replaced := lastWrites(writes)
	known = maps.Clone(known)
	for id := range got {
		if _, old := known[id]; !old && id.topic == growingTopic {
			known[id] = partitionLog{}
		}
	}
	for id, before := range known {
		if r.linked && ownItems.MatchString("topic "+id.topic) {
			continue
		}
		now := got[id]
		want := slices.DeleteFunc(slices.Clone(before.entries), func(e entry) bool {
			return replaced[content{topic: id.topic, key: e.key}] || hasRetention(id.topic) && e.offset < now.start
		})
		old := min(len(want), len(now.entries))
		err = errors.Join(err, sameSequence(fmt.Sprint("the earlier records of ", id), now.entries[:old], want))
		if id.topic == "_schemas" { // the registry writes it
			continue
		}
		for _, e := range now.entries[old:] {
			c := content{id.topic, e.key, e.value}
			switch w := pending[c]; {
			case w == nil:
				err = errors.Join(err, fmt.Errorf("%v has %v, which is repeated, aborted, deleted or was never sent", id, e))
			case r.promises(w) && !w.acked.IsZero() && (w.logID != id || w.offset != e.offset):
				err = errors.Join(err, fmt.Errorf("%v has %v, which was acknowledged at %d of %v", id, e, w.offset, w.logID))
			}
			delete(pending, c)
		}
	}
	for _, w := range writes {
		if pending[w.content()] == w && r.promises(w) {
			err = errors.Join(err, fmt.Errorf("%v has lost %v, acknowledged at %s; the reported end is %d", w.logID, w.entry, w.acked.Format(time.StampMilli), r.ends[w.logID]))
		}
	}
	return err
}

// lastWrites returns the writes that compaction keeps, and the keys whose earlier records it removes.
func lastWrites(writes []*write) (kept map[content]*write, replaced map[content]bool) {
	kept, replaced = map[content]*write{}, map[content]bool{}
	for _, w := range slices.Backward(writes) {
		key := content{topic: w.topic, key: w.key}
		if !replaced[key] && w.value != "" {
			kept[w.content()] = w
		}
		replaced[key] = isCompacted(w.topic)
	}
	return kept, replaced
}

func hasRetention(topic string) bool {
	t, listed := topics[topic]
	return listed && !strings.Contains(t.configs, forever) && !isCompacted(topic)
}
