// Package settings reads the configs of a link's source through Kafka's admin API, and decides
// which of them move and which the operator must be told of. It changes nothing.
package settings

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/nullable"
)

func apiVersions(ctx context.Context, client kmsg.Requestor) (*kmsg.ApiVersionsResponse, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "sluice-link", "1"
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	if resp.ErrorCode == kerr.UnsupportedVersion.Code { // too old for all that this package looks for
		return resp, nil
	}
	return resp, kerr.ErrorForCode(resp.ErrorCode)
}

func serves(versions *kmsg.ApiVersionsResponse, key kmsg.Key, version int16) bool {
	return slices.ContainsFunc(versions.ApiKeys, func(api kmsg.ApiVersionsResponseApiKey) bool {
		return api.ApiKey == key.Int16() && api.MaxVersion >= version
	})
}

func listResources(ctx context.Context, client kmsg.Requestor, kind kmsg.ConfigResourceType) (names []string, err error) {
	req := kmsg.NewPtrListConfigResourcesRequest()
	req.ResourceTypes = []int8{int8(kind)}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	if resp.Version == 0 && kind != kmsg.ConfigResourceTypeClientMetrics { // that version lists nothing else
		return nil, kerr.UnsupportedVersion
	}
	for _, resource := range resp.ConfigResources {
		names = append(names, resource.Name)
	}
	return names, kerr.ErrorForCode(resp.ErrorCode)
}

func describeRequest(kind kmsg.ConfigResourceType, names []string) *kmsg.DescribeConfigsRequest {
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range names {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kind, ResourceName: name})
	}
	return req
}

func distinct(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

// groupFeatures switch a group protocol on. Clients adapt to the levels of all other features.
var groupFeatures = []string{"group.version", "share.version", "streams.version"}

// CompareFeatures returns the group protocols that only the source serves.
func CompareFeatures(ctx context.Context, source, here kmsg.Requestor) (list []Difference, err error) {
	theirs, err := apiVersions(ctx, source)
	if err != nil {
		return nil, err
	}
	ours, err := apiVersions(ctx, here)
	if err != nil {
		return nil, err
	}
	for _, name := range groupFeatures {
		if level := featureLevel(theirs, name); level > 0 && featureLevel(ours, name) == 0 {
			text := fmt.Sprintf("feature %s is %d at the source and 0 here; with Kafka's tools, run: kafka-features upgrade --feature %[1]s=1", name, level)
			list = append(list, Difference{Name: name, Text: text, Breaking: true})
		}
	}
	return list, nil
}

func featureLevel(versions *kmsg.ApiVersionsResponse, name string) int16 {
	at := slices.IndexFunc(versions.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool { return f.Name == name })
	if at < 0 {
		return 0
	}
	return versions.FinalizedFeatures[at].MaxVersionLevel
}

// MetricsSubscriptions returns the names of a cluster's subscriptions to client metrics.
func MetricsSubscriptions(ctx context.Context, client kmsg.Requestor) ([]string, error) {
	return listResources(ctx, client, kmsg.ConfigResourceTypeClientMetrics)
}

const maxLong = "9223372036854775807"

// value is a config as a broker describes it.
type value struct {
	text   string
	source kmsg.ConfigSource
	// hidden says that the config is set, and text is unknown.
	hidden bool
}

// isSet is false for a default, and for a config that the broker does not have.
func (v value) isSet() bool {
	return v.source != kmsg.ConfigSourceDefaultConfig && v.source > kmsg.ConfigSourceUnknown
}

func (v value) String() string {
	switch {
	case v.hidden:
		return "set to a hidden value"
	case v.text == "":
		return "unset"
	}
	return v.text
}

// values are the configs of one topic or broker, by name.
type values map[string]value

func valuesOf(described []kmsg.DescribeConfigsResponseResourceConfig) values {
	all := values{}
	for _, c := range described {
		v := value{text: nullable.OrEmpty(c.Value), source: c.Source}
		v.hidden = c.IsSensitive && v.isSet()
		all[c.Name] = v
	}
	return all
}

// splitTimestampLimit replaces the one limit of Kafka before 4.0 by today's two. From 3.6 on it
// counts only where those are unlimited.
func (all values) splitTimestampLimit(prefix string) {
	old, found := all[prefix+"difference.max.ms"]
	if !found || old.text == "" {
		return
	}
	delete(all, prefix+"difference.max.ms")
	for _, name := range []string{prefix + "before.max.ms", prefix + "after.max.ms"} {
		if v, found := all[name]; !found || v.text == maxLong && old.text != maxLong {
			all[name] = old
		}
	}
}
