package kubernetes

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"reflect"

	"github.com/sluicehq/sluice/runtime/admin"
)

// KeepToken keeps a valid join token for hosts of this role in the Secret name.
func KeepToken(ctx context.Context, a *API, c *admin.Client, name, role string) error {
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
