// Package settings reads the configs of a link's source through Kafka's admin API, and decides
// which of them move and which the operator must be told of. It changes nothing.
package settings

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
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
