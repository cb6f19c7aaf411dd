package kafka

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/topologies/configs"
)

// DescribeConfigs (32), versions 0 to 4: the configs of topics, brokers and
// groups, with where each value comes from. From version 1 on also every other
// place that gives a value, the strongest first; from 3 on types and what each
// config means. A broker without a name is all of them: only what was set for all
// at run time.
func (h *configHandler) describeConfigs(r *request) {
	req := r.body.(*kmsg.DescribeConfigsRequest)
	resp := kmsg.NewPtrDescribeConfigsResponse()
	image := h.image()
	for i := range req.Resources {
		q := &req.Resources[i]
		to := kmsg.NewDescribeConfigsResponseResource()
		to.ResourceType, to.ResourceName = q.ResourceType, q.ResourceName
		if err := h.describable(image, q); err != nil {
			to.ErrorCode, to.ErrorMessage = codeOf(err), explain(err)
		} else {
			to.Configs = h.configsOf(image, q, req)
		}
		resp.Resources = append(resp.Resources, to)
	}
	r.answer(resp)
}

// describable says why there are no configs of a resource to be seen.
func (h *configHandler) describable(image *controller.Image, q *kmsg.DescribeConfigsRequestResource) error {
	switch q.ResourceType {
	case kmsg.ConfigResourceTypeTopic:
		if err := controller.CheckName(q.ResourceName); err != nil {
			return err
		}
		if _, ok := image.Topic(q.ResourceName); !ok {
			return kerr.UnknownTopicOrPartition
		}
		return nil
	case kmsg.ConfigResourceTypeBroker:
		own := h.ownID()
		if q.ResourceName != "" && q.ResourceName != own {
			return &controller.Refusal{Code: kerr.InvalidRequest, Why: fmt.Sprintf("this is broker %s, not %q", own, q.ResourceName)}
		}
		return nil
	case kmsg.ConfigResourceTypeGroupConfig:
		if q.ResourceName == "" {
			return &controller.Refusal{Code: kerr.InvalidRequest, Why: "group name must not be empty"}
		}
		return nil
	}
	return noConfigs(q.ResourceType)
}

func (h *configHandler) configsOf(image *controller.Image, q *kmsg.DescribeConfigsRequestResource, req *kmsg.DescribeConfigsRequest) []kmsg.DescribeConfigsResponseResourceConfig {
	if t, ok := image.Topic(q.ResourceName); ok && asksScaling(q) {
		return []kmsg.DescribeConfigsResponseResourceConfig{describeScaling(image, t, q.ConfigNames[0], req)}
	}
	kind := resourceKinds[q.ResourceType]
	table, settings := controller.TableOf(kind), h.settings(image)
	if kind == controller.BrokerResource {
		table = h.withListenerConfigs(table, image, settings)
	}
	list := []kmsg.DescribeConfigsResponseResourceConfig{}
	for n := range table {
		c := &table[n]
		if !asked(q.ConfigNames, c.Name) {
			continue
		}
		values := image.Values(controller.Resource{Kind: kind, Name: q.ResourceName}, c, h.catalog.Node(), settings)
		if len(values) == 0 {
			continue // nothing is set for all brokers
		}
		if c.Hidden && values[0].Source == controller.FromTable {
			continue
		}
		list = append(list, describedConfig(c, values, req))
	}
	if t, ok := image.Topic(q.ResourceName); ok && kind == controller.TopicResource && len(t.Generations) > 0 && asked(q.ConfigNames, generations.Name) {
		list = append(list, describedConfig(&generations, []controller.Value{{Name: generations.Name, Text: t.Seals(), Source: controller.FromTable}}, req))
	}
	return list
}

// withListenerConfigs is table and those listener.name.* configs that are set.
func (h *configHandler) withListenerConfigs(table configs.Table, image *controller.Image, settings map[string]string) configs.Table {
	set := maps.Clone(settings)
	for _, broker := range []string{"", h.ownID()} {
		maps.Copy(set, image.Configs(controller.Resource{Kind: controller.BrokerResource, Name: broker}))
	}
	all := slices.Clip(table)
	for _, name := range slices.Sorted(maps.Keys(set)) {
		if c, ok := table.Find(name); ok && strings.HasPrefix(name, "listener.name.") {
			all = append(all, *c)
		}
	}
	return all
}

// generations is shown of topics that were scaled in order, and cannot be set.
var generations = configs.Config{Name: "scale.generations", Type: configs.String, ReadOnly: true,
	Doc: "The topic's past partition counts, each with the offsets at which producers stopped using it: -1 if they have not yet, 0 if no earlier records remain."}

// settings are the configs that the node was started with, and what follows from the
// cluster where it was not told.
func (h *configHandler) settings(image *controller.Image) map[string]string {
	with := map[string]string{"default.replication.factor": strconv.Itoa(int(image.UsualFactor()))}
	if self, ok := image.Broker(h.catalog.Node()); ok && self.Host != "" {
		with["advertised.listeners"] = fmt.Sprintf("PLAINTEXT://%s:%d", self.Host, self.Port)
	}
	maps.Copy(with, h.catalog.Settings().Configs)
	if _, numbered := with["node.id"]; numbered {
		with["node.id"], with["broker.id"] = h.ownID(), h.ownID()
	}
	return with
}

func describedConfig(c *configs.Config, values []controller.Value, req *kmsg.DescribeConfigsRequest) kmsg.DescribeConfigsResponseResourceConfig {
	to := kmsg.NewDescribeConfigsResponseResourceConfig()
	to.Name, to.Value, to.ReadOnly, to.IsSensitive = c.Name, shown(c, values[0].Text), c.ReadOnly, c.Sensitive
	to.Source = kmsg.ConfigSource(values[0].Source)
	to.IsDefault = values[0].Source == controller.FromTable
	to.ConfigType = configTypes[c.Type]
	if req.IncludeDocumentation {
		to.Documentation = &c.Doc
	}
	if !req.IncludeSynonyms {
		return to
	}
	for _, v := range values {
		if v.Source == controller.FromTable {
			if v.Name, v.Text = defaultOf(c, v); v.Text == "" {
				continue
			}
		}
		synonym := kmsg.NewDescribeConfigsResponseResourceConfigConfigSynonym()
		synonym.Name, synonym.Value, synonym.Source = v.Name, shown(c, v.Text), kmsg.ConfigSource(v.Source)
		to.ConfigSynonyms = append(to.ConfigSynonyms, synonym)
	}
	return to
}

// defaultOf is where the default v of c comes from. That of a topic's config is the
// default of the first config of brokers which means the same, if it has one.
func defaultOf(c *configs.Config, v controller.Value) (name, text string) {
	if len(c.Synonyms) == 0 {
		return v.Name, v.Text
	}
	name = c.Synonyms[0].Name
	return name, configs.Broker.Default(name)
}

// shown is a value as clients see it: none where there is none, and never a
// secret. Topics have no config without a value: an empty flush says something.
func shown(c *configs.Config, text string) *string {
	if c.Sensitive || c.Refused || text == "" && c.Type != configs.List && c.Form == nil {
		return nil
	}
	return &text
}

var configTypes = map[configs.Type]kmsg.ConfigType{
	configs.Boolean: kmsg.ConfigTypeBoolean, configs.String: kmsg.ConfigTypeString, configs.Int: kmsg.ConfigTypeInt,
	configs.Short: kmsg.ConfigTypeShort, configs.Long: kmsg.ConfigTypeLong, configs.Double: kmsg.ConfigTypeDouble,
	configs.List: kmsg.ConfigTypeList, configs.Class: kmsg.ConfigTypeClass, configs.Password: kmsg.ConfigTypePassword,
}
