package kubernetes

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"reflect"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
	"github.com/sluicehq/sluice/runtime/admin"
)

func newToken() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "token SECRET ROLE",
		Short: "Keep a valid join token for edge hosts in a Secret",
		Long: `Creates a join token and stores it in SECRET under the key "token", unless a valid one is there.
It then expires the earlier tokens. The new token does not expire by itself. Its hosts are
ephemeral, have the label role=ROLE, and write as User:ROLE.`,
		Example: `  sluice kubernetes token sluice-pod-logs pod-logs --server sluice:8484
  sluice kubernetes token sluice-pod-logs pod-logs --command-config client.properties`,
		Args: cobra.ExactArgs(2),
	}
	client := nodeflags.WithServer(cmd)
	cmd.RunE = withAPI(func(cmd *cobra.Command, a *api, args []string) error {
		c, err := client()
		if err != nil {
			return err
		}
		return keepToken(cmd.Context(), a, c, args[0], args[1])
	})
	return cmd
}

func keepToken(ctx context.Context, a *api, c *admin.Client, name, role string) error {
	path := a.path("secrets/" + name)
	var secret struct{ Data map[string][]byte }
	if err := a.get(ctx, path, &secret); err != nil {
		return err
	}
	tokens, err := c.JoinTokens(ctx)
	if err != nil {
		return err
	}
	wanted := admin.JoinTokenRequest{TTL: "0", Ephemeral: true, Labels: map[string]string{"role": role}, Principal: "User:" + role}
	for _, t := range tokens {
		switch {
		case t.State != "valid" || !reflect.DeepEqual(t.JoinTokenRequest, wanted):
		case bytes.Contains(secret.Data["token"], []byte(t.ID)):
			return nil
		default:
			if err := c.ExpireJoinToken(ctx, t.ID); err != nil {
				return err
			}
		}
	}
	token, err := c.CreateJoinToken(ctx, wanted)
	if err == nil {
		err = a.do(ctx, http.MethodPatch, path, fmt.Appendf(nil, `{"stringData": {"token": %q}}`, token.Token), nil)
	}
	return err
}
