package linkmeta

import (
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"strings"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/release"
	"github.com/sluicehq/sluice/internal/security/scram"
	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/internal/topic/scaling"
)

// ExportTag is the tagged field of DescribeCluster that carries an ExportRequest and its Export as
// JSON. Kafka ignores it, and a link needs only one address and one login.
const ExportTag = 0x534c

// ExportRequest asks for an Export. The two are the hello of a link between sluice clusters.
type ExportRequest struct {
	Release release.Number `json:"release,omitempty"`
	// Brief asks only for the cluster's id, lineage, fence and progress.
	Brief   bool `json:"brief,omitempty"`
	Secrets bool `json:"secrets,omitempty"`
	// Known is the Sum of the secrets that the link has, which it got at KnownAt.
	Known   string   `json:"known,omitempty"`
	KnownAt Progress `json:"knownAt,omitzero"`
	// Standby adds the rest of the inventory to the secrets.
	Standby *Standby `json:"standby,omitempty"`
	// Since is what the link has copied; see Export.History.
	Since Progress `json:"since,omitzero"`
}

// Standby is the cluster that asks. It gets no link that leads to itself, or has its link's name.
type Standby struct {
	Cluster string `json:"cluster"` // the id that it tells clients
	Link    string `json:"link"`
}

// Export is what Kafka's protocol cannot say about a sluice cluster.
type Export struct {
	Cluster string `json:"cluster"`
	// Release is that of the node that has answered.
	Release release.Number `json:"release,omitempty"`
	// Refused says why that node does not serve the link's release. The Export is then brief, which
	// still shows a failover that the primary is alive.
	Refused string `json:"refused,omitempty"`
	// Brokers are the addresses in the response that has carried the Export.
	Brokers []string        `json:"-"`
	Lineage lineage.Lineage `json:"lineage,omitempty"`
	Fence   lineage.Fence   `json:"fence,omitzero"`
	// Progress is zero if the node could not confirm that its metadata is current.
	Progress Progress `json:"progress,omitzero"`
	History  History  `json:"history,omitempty"`
	// Incarnation changes whenever a node starts.
	Incarnation uint64 `json:"incarnation,omitempty"`

	Role    Role              `json:"role,omitempty"`
	Mirrors map[string]Mirror `json:"mirrors,omitempty"` // by topic
	// RemovedEnds are the items of that kind, which plain links need too.
	RemovedEnds Items `json:"removedEnds,omitempty"`
	// GrowthFloors are those of the recovered topics, by name.
	GrowthFloors map[string]int64 `json:"growthFloors,omitempty"`
	// Secrets are left out if the link knows them, or is the principal Denied.
	Secrets *Secrets `json:"secrets,omitempty"`
	Sum     string   `json:"sum,omitempty"`
	Denied  string   `json:"denied,omitempty"`
}

// Check returns an error if the source is a sluice, and it or this cluster refuses the other's release.
func (e Export) Check() error {
	if e.Cluster == "" {
		return nil
	}
	if err := e.checkRelease(); err != nil {
		return fmt.Errorf("this cluster cannot follow cluster %.40q: %w", e.Cluster, err)
	}
	if e.Refused != "" {
		return fmt.Errorf("cluster %.40q refuses this cluster, and says: %s", e.Cluster, servertext.OneLine(e.Refused))
	}
	return nil
}

// Secrets are for standbys only.
type Secrets struct {
	Items Items `json:"items"`
	// Copied has the sums of what this cluster's own links have copied, by key.
	Copied map[string]string `json:"copied"`
	// WithheldFrom names the principal, if Items lacks something that it may not read.
	WithheldFrom string `json:"withheldFrom,omitempty"`
}

// Items are values by key; see linkapi.ACL.
type Items = map[string]json.RawMessage

// Mechanisms are those for which a user can have a credential.
var Mechanisms = []string{"SCRAM-SHA-256", "SCRAM-SHA-512"}

// Present is the value of an item whose key says everything.
var Present = json.RawMessage("true")

// AccessItems returns ACLs and quotas as items.
func AccessItems(acls []controller.ACL, quotas []controller.Quota) Items {
	items := Items{}
	for _, a := range acls {
		items[linkapi.ACL+" "+string(JSON(a))] = Present
	}
	for _, q := range quotas {
		if values, err := json.Marshal(q.Values); err == nil { // an infinite quota is none
			items[linkapi.Quota+" "+string(JSON(q.Entity))] = values
		}
	}
	return items
}

// SecretItems returns a cluster's users, topologies and allowed standbys.
func SecretItems(image *controller.Image) Items {
	items := Items{}
	for _, user := range image.Users().Names() {
		credentials := map[string]scram.Credential{}
		for _, mechanism := range Mechanisms {
			if c, ok := image.Users().Credential(user, mechanism); ok {
				credentials[mechanism] = c
			}
		}
		items[linkapi.User+" "+user] = JSON(credentials)
	}
	for _, d := range image.Deployments() {
		items[linkapi.Topology+" "+d.Name] = JSON(controller.Deployment{Name: d.Name, Text: d.Text, Agents: d.Agents})
	}
	for _, o := range image.Objects(StandbyKind) {
		items[linkapi.Standby+" "+o.Name] = Present
	}
	return items
}

// Caller is who asks for an Export.
type Caller struct {
	Principal      string
	MayDescribe    func(topic string) bool
	MayReadConfigs bool // of the cluster
}

// Answer returns what the caller may know, without Progress and History.
func (q ExportRequest) Answer(image *controller.Image, c Caller) Export {
	e := Export{Cluster: image.ClusterID, Release: release.Current, Lineage: image.Lineage(), Fence: image.Fence(), Mirrors: map[string]Mirror{}}
	for _, b := range image.Brokers {
		e.Incarnation += b.Incarnation
	}
	if err := q.Release.Check(); err != nil {
		e.Refused = err.Error()
	}
	if q.Brief || e.Refused != "" {
		return e
	}
	for _, t := range image.Topics() {
		if m, ok := FindMirror(image, t.ID); ok && c.MayDescribe(t.Name) {
			m.Configs = nil
			m.HiddenRanges = nil
			if m.State == linkapi.Frozen && !m.RolledBack {
				l, _ := FindLink(image, m.Link)
				m.RolledBack = m.WentBack(l)
			}
			e.Mirrors[t.Name] = m
		}
	}
	markSuspects(image, e.Mirrors)
	e.RemovedEnds = removedEnds(image, c)
	e.GrowthFloors = growthFloors(image, c)
	e.Role = roleOf(image)
	if !q.Secrets {
		return e
	}
	secrets := &Secrets{Items: Items{}, Copied: map[string]string{}}
	if q.Standby != nil {
		secrets.Items = q.Standby.items(image)
	}
	switch _, allowed := image.Object(StandbyKind, c.Principal); {
	case allowed:
		maps.Copy(secrets.Items, SecretItems(image))
		secrets.Copied = copiedSums(image)
	case image.Users().Any() || len(image.Deployments()) > 0:
		e.Denied = c.Principal
		return e
	default:
		secrets.withhold(c)
	}
	if e.Sum = Sum(JSON(secrets)); e.Sum != q.Known {
		e.Secrets = secrets
	}
	return e
}

func removedEnds(image *controller.Image, c Caller) Items {
	items := Items{}
	for _, t := range image.Topics() {
		ends := image.Configs(controller.Resource{Kind: inventory.Lineage, Name: scaling.RemovedName(t.ID)})[scaling.RemovedEnds]
		if ends != "" && c.MayDescribe(t.Name) {
			items[Key(inventory.RemovedEnds, t.Name)] = json.RawMessage(ends)
		}
	}
	return items
}

func growthFloors(image *controller.Image, c Caller) map[string]int64 {
	floors := map[string]int64{}
	for _, t := range image.Topics() {
		if floor := image.GrowthFloor(t.ID); floor > 0 && c.MayDescribe(t.Name) {
			floors[t.Name] = int64(floor)
		}
	}
	return floors
}

// withhold leaves the items that Kafka's protocol would tell the caller too.
func (s *Secrets) withhold(c Caller) {
	for key := range s.Items {
		switch kind, name := SplitKey(key); {
		case kind == inventory.FeatureLevel:
		case inventory.OfTopic(kind) && c.MayDescribe(name):
		case (kind == inventory.BrokerConfig || kind == inventory.GroupConfig) && c.MayReadConfigs:
		default:
			delete(s.Items, key)
			s.WithheldFrom = c.Principal
		}
	}
}

func copiedSums(image *controller.Image) map[string]string {
	sums := map[string]string{}
	for _, o := range image.Objects(ItemKind) {
		item := Decode[Item](o)
		if Deferred(item.Key) { // only a promoted link has taken it over
			if l, _ := FindLink(image, path.Dir(o.Name)); l.State != linkapi.Promoted {
				continue
			}
		}
		sums[item.Key] = item.Sum
	}
	return sums
}

// Role is what a cluster's standby link has made of it; "" if none of these.
type Role string

// The roles.
const (
	// Following has not taken over, or not finished to.
	Following Role = "following"
	// WholeSuccessor has taken over from a link without filters, whose copy was once complete.
	WholeSuccessor Role = "whole-successor"
)

func roleOf(image *controller.Image) (role Role) {
	for _, o := range image.Objects(LinkKind) {
		l := Decode[Link](o)
		switch filters := len(l.Topics) + len(l.Exclude) + len(l.Groups) + len(l.Skip); {
		case !l.Standby:
		case l.State != linkapi.Promoted:
			return Following
		case filters == 0 && !FindSource(image, o.Name).Point.IsZero():
			role = WholeSuccessor
		}
	}
	return role
}

// Unverified is in the names of the findings of partitions that may have missed deletions.
const Unverified = "unverified"

// markSuspects sets Mirror.Suspect.
func markSuspects(image *controller.Image, mirrors map[string]Mirror) {
	for _, o := range image.Objects(FindingKind) {
		f := Decode[Finding](o)
		if m, ok := mirrors[f.Topic]; ok && f.Created == m.Created && strings.HasPrefix(o.Name, m.Link+"/"+Unverified+" ") {
			m.Suspect = true
			mirrors[f.Topic] = m
		}
	}
}
