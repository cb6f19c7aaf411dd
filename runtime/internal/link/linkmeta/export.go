package linkmeta

import (
	"encoding/json"
	"path"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/linkapi"
)

// ExportTag is the tagged field of DescribeCluster that carries an ExportRequest and its Export as
// JSON. Kafka ignores it, and a link needs only one address and one login.
const ExportTag = 0x534c

// ExportRequest asks for an Export.
type ExportRequest struct {
	Secrets bool   `json:"secrets,omitempty"`
	Known   string `json:"known,omitempty"` // the Sum of the secrets that the link has
}

// Export is what Kafka's protocol cannot say about a sluice cluster.
type Export struct {
	Cluster string            `json:"cluster"`
	Mirrors map[string]Mirror `json:"mirrors,omitempty"` // by topic
	// Secrets are left out if the link knows them, or is the principal Denied.
	Secrets *Secrets `json:"secrets,omitempty"`
	Sum     string   `json:"sum,omitempty"`
	Denied  string   `json:"denied,omitempty"`
}

// Secrets are for standbys only.
type Secrets struct {
	Items Items `json:"items"`
	// Copied has the sums of what this cluster's own links have copied, by key.
	Copied map[string]string `json:"copied"`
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
	for _, user := range image.Users() {
		credentials := map[string]controller.Credential{}
		for _, mechanism := range Mechanisms {
			if c, ok := image.Credential(user, mechanism); ok {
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

// Answer returns what principal may know, who may describe the topics for which visible holds.
func (q ExportRequest) Answer(image *controller.Image, principal string, visible func(topic string) bool) Export {
	e := Export{Cluster: image.ClusterID, Mirrors: map[string]Mirror{}}
	for _, t := range image.Topics() {
		if m, ok := FindMirror(image, t.ID); ok && visible(t.Name) {
			m.Configs = nil
			e.Mirrors[t.Name] = m
		}
	}
	if !q.Secrets {
		return e
	}
	secrets := &Secrets{Copied: map[string]string{}}
	if _, allowed := image.Object(StandbyKind, principal); allowed {
		secrets.Items = SecretItems(image)
		for _, o := range image.Objects(ItemKind) {
			item := Decode[Item](o)
			if item.Value != nil { // a topology, which only a promoted link has taken over
				if l, _ := FindLink(image, path.Dir(o.Name)); l.State != linkapi.Promoted {
					continue
				}
			}
			secrets.Copied[item.Key] = item.Sum
		}
	} else if image.HasUsers() || len(image.Deployments()) > 0 {
		e.Denied = principal
		return e
	}
	if e.Sum = Sum(JSON(secrets)); e.Sum != q.Known {
		e.Secrets = secrets
	}
	return e
}
