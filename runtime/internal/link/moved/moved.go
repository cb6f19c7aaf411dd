// Package moved decides which of a link's items stop following the source once some of its topics
// are promoted. It does no I/O and stores nothing, so the items of a topic that is rolled back follow again.
//
// Kafka does not tell which application uses an ACL or a quota. An item that the applications of
// promoted topics may rely on stays as it is here, and a change that others may need is named.
package moved

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// State is this cluster's side of a link. The lists of topics are sorted, and disjoint.
type State struct {
	Promoted []string // their applications run here
	Kept     []string // writable here, while the applications stay at the source
	Mirrored []string
	Own      []string // the other writable topics, which those applications may have created
	// Groups has the groups with offsets for the link's topics: true if one of those is promoted.
	Groups map[string]bool

	Local  linkmeta.Items
	Copied map[string]linkmeta.Item
}

// Decision is what a sync pass does in place of copying all items.
type Decision struct {
	// Held are the keys to leave alone, both here and in the link's records.
	Held map[string]bool
	// Literal are ACLs on mirrors, to copy in place of new ones that also cover a promoted topic.
	Literal linkmeta.Items
	// Split has, by key, the withdrawn ACLs that cover both promoted topics and mirrors.
	Split map[string]Split
	Notes []string
}

// Split takes a prefixed or wildcard ACL from the mirrors, and leaves it to the writable topics.
type Split struct {
	// Keep are the literal ACLs to create before it is deleted. They are this cluster's own.
	Keep []controller.ACL
	// Note must be stored: no later decision can tell what has happened.
	Note string
}

// owner says who relies on an item.
type owner int

const (
	atSource owner = iota // it follows
	here                  // it is held
	both                  // it is held, and a change at the source is named
)

type decider struct {
	State
	source     linkmeta.Items
	principals map[string]bool // with a grant on a promoted topic
}

// Decide takes the source's items, which are all those of the kinds in complete.
func (s State) Decide(source linkmeta.Items, complete []string) Decision {
	d := decider{s, source, s.grantees()}
	result := Decision{Held: map[string]bool{}, Literal: linkmeta.Items{}, Split: map[string]Split{}}
	keys := slices.AppendSeq(slices.Collect(maps.Keys(source)), maps.Keys(s.Copied))
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		owner := d.ownerOf(key)
		if owner == atSource || d.onlyUnrecorded(key) {
			continue
		}
		kind, _ := linkmeta.SplitKey(key)
		read := source[key] != nil || slices.Contains(complete, kind)
		changed := owner == both && read && d.changedAtSource(key)
		if changed && d.split(key, &result) {
			continue
		}
		result.Held[key] = true
		if changed && !d.narrow(key, &result) {
			result.Notes = append(result.Notes, d.note(key))
		}
	}
	return result
}

func (d decider) wasCopied(key string) bool { return d.copiedSum(key) != "" }

// copiedSum is "" for an item whose first copy has failed, which is not one that was removed here.
func (d decider) copiedSum(key string) string {
	if d.Copied[key].Pending && d.Local[key] == nil {
		return ""
	}
	return d.Copied[key].Sum
}

// onlyUnrecorded holds for an item that another link has copied. To record it changes nothing here,
// and lets this link name its removal.
func (d decider) onlyUnrecorded(key string) bool {
	return !d.wasCopied(key) && linkmeta.Sum(d.source[key]) == linkmeta.Sum(d.Local[key])
}

// changedAtSource is false once the operator has made the same change here.
func (d decider) changedAtSource(key string) bool {
	sum := linkmeta.Sum(d.source[key])
	return sum != d.copiedSum(key) && sum != linkmeta.Sum(d.Local[key])
}

func (d decider) ownerOf(key string) owner {
	if a, ok := ACLOf(key); ok {
		return d.ownerOfACL(key, a)
	}
	if len(d.Promoted) == 0 {
		return atSource
	}
	switch kind, name := linkmeta.SplitKey(key); kind {
	case linkapi.Quota:
		return bothIf(d.mayLimit(name))
	case inventory.BrokerConfig:
		return both
	case linkapi.User: // a standby still needs new passwords for its failover
		deleted := d.wasCopied(key) && (d.source[key] == nil || d.Local[key] == nil)
		return bothIf(deleted && d.mayHaveMoved("User:"+name))
	case inventory.GroupConfig:
		runsHere, known := d.Groups[name]
		if runsHere {
			return here
		}
		return bothIf(!known && d.wasCopied(key))
	}
	return atSource
}

func bothIf(shared bool) owner {
	if shared {
		return both
	}
	return atSource
}

// mayLimit is false only for the quota of a user who has not moved. Any client may have a client id or an address.
func (d decider) mayLimit(quota string) bool {
	var entity []controller.QuotaEntity
	_ = json.Unmarshal([]byte(quota), &entity) // a malformed one is held
	return !slices.ContainsFunc(entity, func(e controller.QuotaEntity) bool {
		return e.Type == "user" && !e.Default && !d.mayHaveMoved("User:"+e.Name)
	})
}

// mayHaveMoved holds for every principal if no ACL tells who uses the promoted topics.
func (d decider) mayHaveMoved(principal string) bool {
	const everyone = "User:*"
	if len(d.Promoted) == 0 {
		return false
	}
	return len(d.principals) == 0 || d.principals[principal] || d.principals[everyone] || principal == everyone
}

func (d decider) note(key string) string {
	what, change := key, "changed"
	if a, ok := ACLOf(key); ok {
		what = describe(a)
		if mirrors := covered(a, d.Mirrored); len(mirrors) > 0 && d.source[key] == nil {
			return fmt.Sprintf("%s was removed only at the source: it stays for promoted topics, and so still applies to mirrors such as %s; remove or replace it here", what, mirrors[0])
		}
	}
	if d.source[key] == nil {
		change = "removed"
	} else if !d.wasCopied(key) {
		change = "added"
	}
	return fmt.Sprintf("%s was %s only at the source, since clients of promoted topics may be affected; do the same here if it should apply", what, change)
}
