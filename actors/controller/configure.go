package controller

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/internal/kafka/logdirs"
	"github.com/sluicehq/sluice/topologies/configs"
)

// TableOf is the table of a resource's configs.
func TableOf(kind ResourceKind) configs.Table {
	switch kind {
	case TopicResource:
		return configs.Topic
	case BrokerResource:
		return configs.Broker
	}
	return configs.Group
}

func (m *machine) alterConfigs(q AlterConfigs) []Result {
	name := func(a Alteration) string { return fmt.Sprintf("%s %q", a.Kind, a.Name) }
	return decideEach(m, q.Resources, q.ValidateOnly, name, func(a Alteration) (*Topic, error) { return nil, m.alter(a) })
}

func (m *machine) alter(a Alteration) error {
	if a.Kind == pauseResource {
		return m.setPauses(a)
	}
	if err := checkResource(m.now(), a.Resource); err != nil {
		return err
	}
	old := m.now().Configs(a.Resource)
	next := map[string]string{}
	if !a.Full {
		next = cloned(old)
	}
	named := map[string]bool{}
	for _, op := range a.Ops {
		if named[op.Name] {
			return refuse(kerr.InvalidRequest, "config %s appears twice in the request", op.Name)
		}
		named[op.Name] = true
		if err := applyOp(a.Resource, next, op); err != nil {
			return err
		}
	}
	if err := TableOf(a.Kind).CheckAll(next); err != nil {
		return refuse(kerr.InvalidConfig, "%s", err)
	}
	if err := checkGuard(a.Name, old, next); err != nil {
		return err
	}
	if maps.Equal(old, next) {
		return nil
	}
	if err := m.checkTiering(old, next); err != nil {
		return err
	}
	if len(next) == 0 {
		next = nil
	}
	m.stage(change{Configs: &configsSet{a.Resource, next}})
	if a.Kind == TopicResource {
		m.markTiered(a.Name)
	}
	return nil
}

// checkResource says why there is no such resource to have configs.
func checkResource(image *Image, r Resource) error {
	switch r.Kind {
	case TopicResource:
		if err := CheckName(r.Name); err != nil {
			return err
		}
		_, err := topicNamed(image, r.Name)
		return err
	case BrokerResource:
		return checkBroker(image, r.Name)
	case GroupResource:
		if r.Name == "" {
			return refuse(kerr.InvalidRequest, "the group name is empty")
		}
		return nil
	}
	return refuse(kerr.InvalidRequest, "resource type %q has no configs", r.Kind)
}

func checkBroker(image *Image, name string) error {
	if name == "" {
		return nil // all of them
	}
	id, err := strconv.ParseInt(name, 10, 32)
	if err != nil {
		return refuse(kerr.InvalidRequest, "%q is not a broker id", name)
	}
	node := brokerid.Node(int32(id))
	if _, ok := image.Broker(node); !ok || image.ResourceOf(node).Name != name {
		return refuse(kerr.InvalidRequest, "there is no broker %s", name)
	}
	return nil
}

// applyOp changes next, the configs of r, as op wants it.
func applyOp(r Resource, next map[string]string, op ConfigOp) error {
	table := TableOf(r.Kind)
	c, known := table.Find(op.Name)
	switch {
	case !known:
		return refuse(kerr.InvalidConfig, "%s", table.Check(op.Name, ""))
	case c.Refused && op.Op != Delete:
		return refuse(kerr.InvalidConfig, "%s", c.Check(""))
	case c.ReadOnly:
		return refuse(kerr.InvalidRequest, "config %s cannot be changed while the node runs; %s", op.Name, insteadOf(c))
	case op.Op < Set || op.Op > Remove:
		return refuse(kerr.InvalidRequest, "config %s: unknown operation %d", op.Name, op.Op)
	case op.Op == Delete:
		delete(next, op.Name)
		return nil
	case c.Shared && r.Name != "":
		return refuse(kerr.InvalidRequest, "config %s is cluster-wide: it cannot be set for broker %s", op.Name, r.Name)
	case op.Name == logdirs.CordonConfig && r.Name == "":
		return refuse(kerr.InvalidRequest, "config %s cannot be set for all brokers; give a broker id", op.Name)
	case op.Value == nil:
		return refuse(kerr.InvalidRequest, "config %s has no value", op.Name)
	case op.Op == Set:
		next[op.Name] = *op.Value
		return nil
	case c.Type != configs.List:
		return refuse(kerr.InvalidConfig, "config %s is not a list: append and subtract do not apply", op.Name)
	}
	text, ok := next[op.Name]
	if !ok {
		text = c.Default
	}
	members := configs.Members(text)
	for _, v := range configs.Members(*op.Value) {
		at := slices.Index(members, v)
		switch {
		case op.Op == Add && at < 0:
			members = append(members, v)
		case op.Op == Remove && at >= 0:
			members = slices.Delete(members, at, at+1)
		}
	}
	next[op.Name] = strings.Join(members, ",")
	return nil
}

// insteadOf is the next step for whoever tried to change a read-only config.
func insteadOf(c *configs.Config) string {
	switch {
	case c.Passive:
		return "it has no effect here: " + c.Why
	case c.Only != "":
		return "it is always " + c.Only + ": " + c.Why
	}
	return "restart the node with " + cmp.Or(c.Flag, "--broker-configs")
}

// quotaTypes are the properties of clients that a quota may name.
var quotaTypes = []string{"client-id", "ip", "user"}

// What a quota may bound: the connections of an ip, and the bytes and time of
// users and clients.
var (
	ipQuotas     = []string{"connection_creation_rate"}
	clientQuotas = []string{"consumer_byte_rate", "controller_mutation_rate", "producer_byte_rate", "request_percentage"}
)

// wholeQuotas are the largest values of the quotas that are integers in Kafka.
var wholeQuotas = map[string]float64{
	"connection_creation_rate": math.MaxInt32, "consumer_byte_rate": math.MaxInt64, "producer_byte_rate": math.MaxInt64,
}

func (m *machine) alterQuotas(q AlterQuotas) []Result {
	results := make([]Result, len(q.Quotas))
	for n := range q.Quotas {
		slices.SortFunc(q.Quotas[n].Entity, func(a, b QuotaEntity) int { return strings.Compare(a.Type, b.Type) })
	}
	double := twice(q.Quotas, func(a QuotaAlteration) string { return quotaKey(a.Entity) })
	for n, a := range q.Quotas {
		if double[quotaKey(a.Entity)] {
			results[n].Err = refuse(kerr.InvalidRequest, "a quota entity appears twice in the request")
			continue
		}
		if results[n].Err = checkQuota(a); results[n].Err == nil && !q.ValidateOnly {
			m.alterQuota(a)
		}
	}
	return results
}

func (m *machine) alterQuota(a QuotaAlteration) {
	old := m.now().quotas[quotaKey(a.Entity)].Values
	next := cloned(old)
	for name, v := range a.Values {
		if v == nil {
			delete(next, name)
		} else {
			next[name] = *v
		}
	}
	if !maps.Equal(old, next) {
		m.stage(change{Quota: &Quota{Entity: a.Entity, Values: next}})
	}
}

func checkQuota(a QuotaAlteration) error {
	if len(a.Entity) == 0 {
		return refuse(kerr.InvalidRequest, "the quota entity is empty")
	}
	allowed := clientQuotas
	for n, e := range a.Entity {
		switch {
		case !slices.Contains(quotaTypes, e.Type):
			return refuse(kerr.InvalidRequest, "quota entity types are %s, not %q", listed(quotaTypes), e.Type)
		case n > 0 && a.Entity[n-1].Type == e.Type:
			return refuse(kerr.InvalidRequest, "the quota entity has type %s twice", e.Type)
		case !e.Default && e.Name == "":
			return refuse(kerr.InvalidRequest, "the %s name of a quota entity is empty", e.Type)
		case e.Type == "ip" && len(a.Entity) > 1:
			return refuse(kerr.InvalidRequest, "an ip quota cannot be combined with other entity types")
		case e.Type == "ip":
			allowed = ipQuotas
		}
	}
	if a.Twice != "" {
		return refuse(kerr.InvalidRequest, "quota key %s appears twice", a.Twice)
	}
	for _, name := range slices.Sorted(maps.Keys(a.Values)) {
		v := a.Values[name]
		switch {
		case v == nil: // removing what is not set changes nothing
		case !slices.Contains(allowed, name):
			return refuse(kerr.InvalidRequest, "valid quota keys are %s, not %q", listed(allowed), name)
		case !(*v > 0) || math.IsInf(*v, 0):
			return refuse(kerr.InvalidRequest, "%s must be above 0, not %v", name, *v)
		case wholeQuotas[name] > 0 && (*v > wholeQuotas[name] || math.Abs(*v-math.Trunc(*v)) > 1e-6):
			return refuse(kerr.InvalidRequest, "%s must be a whole number up to %g, not %v", name, wholeQuotas[name], *v)
		}
	}
	return nil
}

// HasQuotas says whether anything bounds any client.
func (i *Image) HasQuotas() bool { return len(i.quotas) > 0 }

// AddressQuota is what bounds name ("connection_creation_rate") for the clients at
// an address together.
func (i *Image) AddressQuota(name, ip string) (value float64, ok bool) {
	for _, e := range []QuotaEntity{{Type: "ip", Name: ip}, {Type: "ip", Default: true}} {
		if v, ok := i.quotas[quotaKey([]QuotaEntity{e})].Values[name]; ok {
			return v, true
		}
	}
	return 0, false
}

// Sharers are the clients that use a quota together: all of User, all of Client, or
// where both are named all of Client that are User.
type Sharers struct{ User, Client string }

// Quota is what bounds name ("producer_byte_rate") for a client, as Kafka
// chooses it: the quota that says most of the client. That of a default is for
// each user or client id by itself.
func (i *Image) Quota(name, user, client string) (value float64, by Sharers, ok bool) {
	if len(i.quotas) == 0 {
		return 0, by, false
	}
	u, anyUser := QuotaEntity{Type: "user", Name: user}, QuotaEntity{Type: "user", Default: true}
	c, anyClient := QuotaEntity{Type: "client-id", Name: client}, QuotaEntity{Type: "client-id", Default: true}
	for _, entity := range [][]QuotaEntity{
		{c, u}, {anyClient, u}, {u}, {c, anyUser}, {anyClient, anyUser}, {anyUser}, {c}, {anyClient},
	} {
		if v, ok := i.quotas[quotaKey(entity)].Values[name]; ok {
			for _, e := range entity {
				if e.Type == "user" {
					by.User = user
				} else {
					by.Client = client
				}
			}
			return v, by, true
		}
	}
	return 0, by, false
}

// guarded reports whether these are the configs of a schema registry's topic.
func guarded(settings map[string]string) bool {
	return strings.EqualFold(settings[configs.RegistryGuard], "true")
}

func errGuarded(topic string) error {
	return refuse(kerr.PolicyViolation, "topic %s holds the schema registry, without which records cannot be read; to do this anyway, first set its config %s=false", topic, configs.RegistryGuard)
}

// checkGuard refuses configs under which retention would delete schemas.
func checkGuard(topic string, old, next map[string]string) error {
	lifted := strings.EqualFold(next[configs.RegistryGuard], "false")
	if guarded(old) && !lifted && (!guarded(next) || next["cleanup.policy"] != "compact") {
		return errGuarded(topic)
	}
	return nil
}
