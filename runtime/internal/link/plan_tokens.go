package link

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// noteDelegationTokens says what becomes of the source's tokens, if it issues any.
func noteDelegationTokens(ctx context.Context, s *session) {
	switch {
	case !issuesTokens(ctx, s.source):
	case s.link.Standby:
		s.note("delegation tokens are copied, but their secret key is not; start this cluster with the source's --delegation-token-key-file")
	default:
		s.note("delegation tokens are not copied; start this cluster with --delegation-token-key-file, and restart the jobs that hold one at the cut-over")
	}
}

func issuesTokens(ctx context.Context, c *cluster) bool {
	// With an empty list of owners, no token's secret is sent.
	req := kmsg.DescribeDelegationTokenRequest{Owners: []kmsg.DescribeDelegationTokenRequestOwner{}}
	resp, err := req.RequestWith(ctx, c)
	if err != nil {
		return false
	}
	return resp.ErrorCode == 0 || resp.ErrorCode == kerr.DelegationTokenRequestNotAllowed.Code && hasTokenKey(ctx, c.admin)
}

// hasTokenKey is for a link that has not logged in. A broker hides the key, but says where it was set.
func hasTokenKey(ctx context.Context, admin *kadm.Client) bool {
	brokers, err := admin.ListBrokers(ctx)
	if err != nil || len(brokers) == 0 {
		return false
	}
	described, err := admin.DescribeBrokerConfigs(ctx, brokers[0].NodeID)
	return err == nil && len(described) > 0 && slices.ContainsFunc(described[0].Configs, func(c kadm.Config) bool {
		return (c.Key == "delegation.token.secret.key" || c.Key == "delegation.token.master.key") && c.Source == kmsg.ConfigSourceStaticBrokerConfig
	})
}
