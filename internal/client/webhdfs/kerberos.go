package webhdfs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/client/hadoopsasl"
	"github.com/sluicehq/sluice/internal/client/kerberos"
)

// tokenReuse is how long a delegation token is used. It is not renewed: it lives a day by default.
const tokenReuse = time.Hour

// delegation authenticates by Kerberos as Hadoop's client does: SPNEGO gets a delegation
// token, and all other requests carry that. With SPNEGO on each of them, the NameNode would
// create and store a token for every append.
type delegation struct {
	security *hadoopsasl.Client
	current  atomic.Pointer[identity]
}

// identity is the query parameters that say who asks. They may be a secret.
type identity struct {
	params url.Values
	since  time.Time
}

// asUser calls try with the client's identity, and once more with a new token if the old one is refused.
func (c *Client) asUser(ctx context.Context, try func(identity url.Values) error) error {
	if c.delegation.security.Kerberos() == nil {
		return try(c.identity)
	}
	if old := c.delegation.current.Load(); old != nil && time.Since(old.since) < tokenReuse {
		if err := try(old.params); !tokenRefused(err) {
			return err
		}
		c.delegation.current.CompareAndSwap(old, nil)
	}
	params, err := c.newToken(ctx)
	if err != nil {
		return err
	}
	c.delegation.current.Store(&identity{params, time.Now()})
	return try(params)
}

func tokenRefused(err error) bool {
	remote, ok := errors.AsType[*RemoteError](err)
	return ok && !remote.standby() &&
		(remote.Status == http.StatusUnauthorized || remote.Exception == "InvalidToken" || strings.Contains(remote.Message, "InvalidToken"))
}

func (c *Client) newToken(ctx context.Context) (url.Values, error) {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	login := c.delegation.security.Kerberos()
	if _, err := login.Login(ctx); err != nil {
		return nil, err
	}
	query := url.Values{"op": {"GETDELEGATIONTOKEN"}}
	if c.identity.Has("doas") {
		query.Set("doas", c.identity.Get("doas"))
	}
	var reply struct{ Token struct{ URLString string } }
	err := c.nameNodes.try(ctx, c.timeout, func(ctx context.Context, address string) error {
		u := &url.URL{Scheme: c.scheme, Host: address, Path: apiRoot + "/", RawQuery: query.Encode()}
		resp, err := c.getWithSPNEGO(ctx, login, u)
		if err != nil {
			return err
		}
		defer func() { _ = resp.Body.Close() }()
		if resp.StatusCode != http.StatusOK || json.NewDecoder(io.LimitReader(resp.Body, maxErrorBytes)).Decode(&reply) != nil {
			return &RemoteError{Status: resp.StatusCode}
		}
		return nil
	})
	switch {
	case err != nil:
		return nil, err
	case reply.Token.URLString == "": // a cluster without Kerberos
		return c.identity, c.delegation.security.CheckFallback()
	}
	return url.Values{"delegation": {reply.Token.URLString}}, nil
}

func (c *Client) getWithSPNEGO(ctx context.Context, login *kerberos.Client, u *url.URL) (*http.Response, error) {
	service, err := login.ServiceOn(ctx, kerberos.Principal{Name: "HTTP", Instance: kerberos.HostPlaceholder}, u.Hostname())
	if err != nil {
		return nil, err
	}
	authorization, err := login.Negotiate(ctx, service)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", authorization)
	resp, err := c.roundTrip(req)
	if remote, ok := errors.AsType[*RemoteError](err); ok && remote.Exception == "" && (remote.Status == http.StatusUnauthorized || remote.Status == http.StatusForbidden) {
		login.Forget(service)
		return nil, fmt.Errorf("HTTP %d: the server refused the Kerberos ticket for %s; check that the clocks agree and that its keytab is current", remote.Status, service)
	}
	return resp, err
}
