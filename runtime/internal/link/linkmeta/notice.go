package linkmeta

import (
	"encoding/json"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/cluster/ownership"
	"github.com/sluicehq/sluice/internal/kafka/kafkatag"
)

// NoticeTag is the tagged field of DescribeCluster that carries a Notice as JSON.
const NoticeTag = 0x534e

// Notice is what a standby keeps telling its source, also after it has taken over. The source has
// no login at the standby, so it cannot ask.
type Notice struct {
	// Source is the Link.Cluster that it is meant for.
	Source  string `json:"source"`
	Cluster string `json:"cluster"`
	Link    string `json:"link"`
	// Address is that of one of the standby's brokers. It is only shown to the operator.
	Address string          `json:"address,omitempty"`
	Lineage lineage.Lineage `json:"lineage,omitempty"`
	// Promoted says that the standby has taken over.
	Promoted bool `json:"promoted,omitempty"`
	// Ahead says that it has what the source has lost.
	Ahead bool `json:"ahead,omitempty"`
}

// NoticeIn finds the Notice of a request or a response.
func NoticeIn(tags *kmsg.Tags) (n Notice, found bool) {
	value, found := kafkatag.Find(tags, NoticeTag)
	found = found && json.Unmarshal(value, &n) == nil
	return n, found
}

// AnswerNotice tells a standby if an unfence has superseded it, as no link leads to that standby.
func AnswerNotice(image *controller.Image, tags *kmsg.Tags) {
	if l := image.Lineage(); ownership.LastTakeover(l).Cause == lineage.Recovery && !image.Fence().Set() {
		tags.Set(NoticeTag, JSON(Notice{Cluster: image.ClusterID, Lineage: l, Promoted: true}))
	}
}

// Concerns reports whether n is meant for a cluster that tells its clients id, or for the one that
// it was restored from.
func (n Notice) Concerns(image *controller.Image, id string) bool {
	return n.Source == id || n.Lineage.Compare(image.Lineage()) != lineage.Unrelated
}

// ContactKind is the kind of a Contact, which is named by its cluster id.
const ContactKind = "link-contact"

// Contact is a standby that this cluster has heard from, and waits for at a start.
type Contact struct {
	// Silent says that the last such wait was in vain.
	Silent bool `json:"silent,omitempty"`
}

// Change writes the contact.
func (c Contact) Change(cluster string) controller.ObjectChange {
	return controller.ObjectChange{Kind: ContactKind, Name: cluster, Value: JSON(c)}
}

// MayFence reports whether the notices of a principal count. A cluster without users and topologies
// can have a standby without allow-standby, which must then be one of its administrators.
func MayFence(image *controller.Image, principal string, administrator bool) bool {
	if _, allowed := image.Object(StandbyKind, principal); allowed {
		return true
	}
	return administrator && !image.Users().Any() && len(image.Deployments()) == 0 && len(image.Objects(StandbyKind)) == 0
}

// IsStandby reports whether the cluster follows a primary.
func IsStandby(image *controller.Image) bool {
	return slices.ContainsFunc(image.Objects(LinkKind), func(o controller.Object) bool {
		l := Decode[Link](o)
		return l.Standby && (l.State == linkapi.Mirroring || l.State == linkapi.Paused || l.State == linkapi.Reversing || l.State == linkapi.Rehearsing)
	})
}
