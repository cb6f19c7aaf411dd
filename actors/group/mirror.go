package group

import (
	"encoding/json"

	"github.com/sluicehq/sluice/internal/cluster/linkapi"
)

// A link commits an offset only when that changes, so its age here says nothing of the group at the source.

// mirrorPolicies caches those of topics, by name, during one look at a group.
type mirrorPolicies map[string]linkapi.MirrorPolicy

// of is zero for a topic that no link has made.
func (known mirrorPolicies) of(w World, topic string) linkapi.MirrorPolicy {
	policy, cached := known[topic]
	image, ok := w.(imageWorld)
	if cached || !ok {
		return policy
	}
	if t, exists := image.Image.Topic(topic); exists {
		object, _ := image.Object(linkapi.MirrorKind, t.ID.String())
		_ = json.Unmarshal(object.Value, &policy) // there may be no object
	}
	known[topic] = policy
	return policy
}

// copiedExpiry postpones an expiry that is due at a time. A copied offset stays while its topic is a
// mirror, also if the source is down, and its retention begins again at the cut-over.
func (g *Group) copiedExpiry(at int64, policy linkapi.MirrorPolicy) (_ int64, may bool) {
	hadMembers := g.consumer != nil || g.streams != nil || g.classic != nil && g.classic.protocolType != ""
	switch {
	case policy.State == linkapi.Mirroring:
		return at, hadMembers
	case policy.CutOverAt > 0:
		return max(at, g.s.since(policy.CutOverAt)+g.s.config.OffsetsRetention.Milliseconds()), true
	}
	return at, true
}
