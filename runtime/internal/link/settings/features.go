package settings

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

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
