package moved

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// literalMax bounds Decision.Literal, and each Split.
const literalMax = 10_000

// namedMax bounds the topics in a note.
const namedMax = 3

// ACLOf returns the ACL that an item's key names, if any.
func ACLOf(key string) (a controller.ACL, ok bool) {
	text, ok := strings.CutPrefix(key, linkapi.ACL+" ")
	ok = ok && json.Unmarshal([]byte(text), &a) == nil
	return a, ok
}

// IsWide reports whether a is a prefixed or a wildcard ACL.
func IsWide(a controller.ACL) bool {
	return a.Name == "*" || a.Pattern == kmsg.ACLResourcePatternTypePrefixed
}

func allows(a controller.ACL) bool { return a.Permission == kmsg.ACLPermissionTypeAllow }

// covered returns those of the sorted topics that a applies to.
func covered(a controller.ACL, topics []string) []string {
	if a.Type != kmsg.ACLResourceTypeTopic {
		return nil
	}
	if a.Name == "*" {
		return topics
	}
	first, _ := slices.BinarySearch(topics, a.Name)
	end := first
	for end < len(topics) && (topics[end] == a.Name || IsWide(a) && strings.HasPrefix(topics[end], a.Name)) {
		end++
	}
	return topics[first:end]
}

// grantees returns the principals that have a grant on a promoted topic, or had one at its promotion.
func (s State) grantees() map[string]bool {
	principals := map[string]bool{}
	for _, key := range slices.AppendSeq(slices.Collect(maps.Keys(s.Local)), maps.Keys(s.Copied)) {
		if a, ok := ACLOf(key); ok && allows(a) && len(covered(a, s.Promoted)) > 0 {
			principals[a.Principal] = true
		}
	}
	return principals
}

func (d decider) ownerOfACL(key string, a controller.ACL) owner {
	promoted := len(covered(a, d.Promoted)) > 0
	mirrored := len(covered(a, d.Mirrored)) > 0
	runsHere, known := d.Groups[a.Name]
	ofKnownGroup := known && a.Type == kmsg.ACLResourceTypeGroup && !IsWide(a)
	switch {
	case promoted && mirrored:
		return both
	case promoted, !IsWide(a) && len(covered(a, d.Kept)) > 0, ofKnownGroup && runsHere:
		return here
	case mirrored, ofKnownGroup, !d.mayHaveMoved(a.Principal):
		return atSource
	case allows(a): // a new grant takes nothing away, and another application of this principal may need it
		return bothIf(d.wasCopied(key))
	}
	return bothIf(d.source[key] != nil) // likewise the end of a denial
}

// narrow applies a new ACL to only the mirrors that it covers, and reports whether it has.
func (d decider) narrow(key string, result *Decision) bool {
	a, _ := ACLOf(key)
	mirrors := covered(a, d.Mirrored)
	if d.source[key] == nil || len(mirrors) == 0 || len(result.Literal)+len(mirrors) > literalMax {
		return false
	}
	maps.Copy(result.Literal, linkmeta.AccessItems(literals(a, mirrors), nil))
	result.Notes = append(result.Notes, fmt.Sprintf("%s is copied only for each mirror topic, since it also covers the promoted topic %s",
		describe(a), covered(a, d.Promoted)[0]))
	return true
}

// split takes a withdrawn ACL from the mirrors that it covers, and reports whether it has.
func (d decider) split(key string, result *Decision) bool {
	a, _ := ACLOf(key)
	writable := slices.Concat(covered(a, d.Promoted), covered(a, d.Own))
	if d.source[key] != nil || len(covered(a, d.Mirrored)) == 0 || len(writable) > literalMax {
		return false
	}
	result.Split[key] = Split{Keep: literals(a, writable), Note: fmt.Sprintf(
		"%s was removed at the source, and so from the mirrors; it stays as a literal ACL on %s, and does not cover new topics",
		describe(a), plural.Some(writable, namedMax))}
	return true
}

// literals returns a for each of topics alone.
func literals(a controller.ACL, topics []string) (list []controller.ACL) {
	a.Pattern = kmsg.ACLResourcePatternTypeLiteral
	for _, topic := range topics {
		a.Name = topic
		list = append(list, a)
	}
	return list
}

func describe(a controller.ACL) string {
	verb, resource := "denies", strings.ToLower(a.Type.String())
	if allows(a) {
		verb = "allows"
	}
	if a.Pattern == kmsg.ACLResourcePatternTypePrefixed {
		resource += " prefix"
	}
	return fmt.Sprintf("the ACL that %s %s %s on %s %q", verb, a.Principal, a.Operation, resource, a.Name)
}
