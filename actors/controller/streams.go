package controller

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
)

const (
	// streamsVersion is 1 in a new cluster, and 0 in one that an earlier release has made.
	streamsVersion = "streams.version"
	// featureStreams is understood by the nodes that serve streams groups. It is enabled when an
	// operator sets streamsVersion, and so tells a level of 0 that is wanted from an inherited one.
	featureStreams Feature = "streams groups"
)

// ServesStreamsGroups reports whether the feature streams.version is on.
func (i *Image) ServesStreamsGroups() bool { return i.features[streamsVersion] > 0 }

// ServeStreamsGroups switches streams.version on in an upgraded cluster. It returns a *Refusal
// while a node could not coordinate such a group, or if an operator has switched them off.
func (r Ref) ServeStreamsGroups(ctx context.Context) error {
	if err := r.CatchUp(ctx); err != nil || r.Image().ServesStreamsGroups() {
		return err
	}
	if r.Image().Enabled(featureStreams) {
		return refuse(kerr.UnsupportedVersion, "streams groups are switched off; with Kafka's tools, run: kafka-features upgrade --feature streams.version=1")
	}
	if err := r.confirmSupport(ctx, featureStreams); err != nil {
		return err
	}
	return r.one(ctx, UpdateFeatures{Features: []FeatureLevel{{Name: streamsVersion, Level: 1}}})
}

// pinStreamsVersion records that an operator chooses the level, if a valid update names it.
func (r Ref) pinStreamsVersion(ctx context.Context, features []FeatureLevel, validateOnly bool) error {
	if validateOnly || !slices.ContainsFunc(features, func(f FeatureLevel) bool { return f.Name == streamsVersion }) {
		return nil
	}
	results, err := r.ask(ctx, UpdateFeatures{Features: features, ValidateOnly: true})
	if err != nil || slices.ContainsFunc(results, func(result Result) bool { return result.Err != nil }) {
		return err
	}
	return r.Enable(ctx, featureStreams)
}
