//go:build long

package syncer

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

func aclKey(permission kmsg.ACLPermissionType) string {
	return linkmeta.Key(linkapi.ACL, string(linkmeta.JSON(controller.ACL{Name: "orders", Permission: permission})))
}

// outlivesTheSource runs two passes over an item that the source has, and then has not. If
// interrupted, the first stops once it has changed the item.
func outlivesTheSource(p ItemPlanner, key string, interrupted bool) bool {
	p.Findings, p.copied = new(finding.Findings), map[string]linkmeta.Item{}
	changes, records := p.Plan(linkmeta.Items{key: linkmeta.Present}, nil)
	for _, o := range recordsAhead("main", changes, p.copied) {
		p.copied[key] = linkmeta.Decode[linkmeta.Item](controller.Object{Value: o.Value})
	}
	p.local = linkmeta.Items{key: linkmeta.Present}
	if !interrupted {
		p.copied = records
	}
	kind, _ := linkmeta.SplitKey(key)
	changes, _ = p.Plan(nil, []string{kind})
	return len(changes) == 0
}

func TestAnItemWhoseCopyWasInterruptedIsStillWithdrawn(t *testing.T) {
	for _, key := range []string{aclKey(kmsg.ACLPermissionTypeAllow), "quota q", "user u", "standby User:s"} {
		wantEqual(t, key+" stays", outlivesTheSource(ItemPlanner{}, key, true), false)
	}
}

func TestOnlyWhatLinksHaveCopiedIsWithdrawn(t *testing.T) {
	for _, key := range []string{aclKey(kmsg.ACLPermissionTypeDeny), "quota q"} {
		here, theirs := linkmeta.Items{key: linkmeta.Present}, map[string]bool{key: true}
		for name, c := range map[string]struct {
			planner ItemPlanner
			stays   bool
		}{
			"copied":                      {ItemPlanner{}, false},
			"made here first":             {ItemPlanner{local: here}, true},
			"on a standby":                {ItemPlanner{local: here, link: standbyLink}, false},
			"copied by another link":      {ItemPlanner{local: here, others: otherLinks{copied: theirs}}, false},
			"perhaps by a deleted one":    {ItemPlanner{local: here, others: otherLinks{deleted: true}}, false},
			"still at another link's end": {ItemPlanner{local: here, others: otherLinks{copied: theirs, needed: theirs}}, true},
		} {
			wantEqual(t, key+" stays, "+name, outlivesTheSource(c.planner, key, false), c.stays)
		}
	}
}

func TestAPendingRecordIsCompletedAndNotRewrittenBefore(t *testing.T) {
	key := aclKey(kmsg.ACLPermissionTypeAllow)
	done := linkmeta.Item{Key: key, Sum: linkmeta.Sum(linkmeta.Present)}
	p := ItemPlanner{Findings: new(finding.Findings), copied: map[string]linkmeta.Item{key: {Key: key, Sum: done.Sum, Pending: true}}}
	changes, records := p.Plan(linkmeta.Items{key: linkmeta.Present}, nil)
	wantEqual(t, "changes and records ahead", []int{len(changes), len(recordsAhead("main", changes, p.copied))}, []int{1, 0})
	wantEqual(t, "record", records[key], done)
}

func TestAccessIsTakenAwayBeforeItIsGiven(t *testing.T) {
	allow, deny := aclKey(kmsg.ACLPermissionTypeAllow), aclKey(kmsg.ACLPermissionTypeDeny)
	changes := []itemChange{{key: allow, value: linkmeta.Present}, {key: deny}, {key: "quota q"}, {key: allow}, {key: deny, value: linkmeta.Present}}
	first, then := restrictionsFirst(changes)
	wantEqual(t, "order", [][]itemChange{first, then}, [][]itemChange{changes[3:], changes[:3]})
}
