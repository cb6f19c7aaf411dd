package link

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/settings"
)

// pausedCompareTimeout bounds the comparison of settings while clients wait for a promotion.
const pausedCompareTimeout = time.Second

type operationFunc = func(context.Context, *session, linkapi.LinkRequest) (linkapi.LinkResult, error)

// notingSettings adds to a promotion's answer the settings that may still break a client.
func notingSettings(run operationFunc) operationFunc {
	return func(ctx context.Context, s *session, q linkapi.LinkRequest) (linkapi.LinkResult, error) {
		r, err := run(ctx, s, q)
		if err != nil || s.source == nil || len(r.Waiting) > 0 {
			return r, err
		}
		timeout := pausedCompareTimeout
		if q.DryRun {
			timeout = stepTimeout
		}
		for _, d := range compareSettings(ctx, s, timeout) {
			if d.Breaking {
				s.addNote(d.Name, d.Text)
			}
		}
		return r, nil
	}
}

// compareSettings returns how the source's brokers differ from those here, and notes what it cannot read.
func compareSettings(ctx context.Context, s *session, timeout time.Duration) []settings.Difference {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	features, err := settings.CompareFeatures(ctx, s.source, s.local)
	if err != nil {
		s.note("feature levels are not compared: %s", err)
	}
	brokers := settings.Comparison{Standby: s.link.Standby}
	switch brokers.Source, err = settings.ReadBrokers(ctx, s.source); {
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		s.note("broker configs such as transaction.max.timeout.ms are not compared; grant the link DescribeConfigs on the source's cluster")
	case err != nil:
		s.note("not all broker configs are compared: %s", atSource("DescribeConfigs", err))
	}
	if len(brokers.Source) > 0 {
		if brokers.Here, err = settings.ReadBrokers(ctx, s.local); err != nil {
			s.note("not all broker configs are compared: DescribeConfigs here: %s", err)
		}
	}
	return slices.Concat(features, brokers.Differences())
}
