package kafka

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/kafka/nullable"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/internal/security/delegation"
)

// tokenHandler serves the APIs of delegation tokens. Their responses have no error message, so
// the reason of a refusal goes to the log.
type tokenHandler struct {
	cluster *clusterView
	tokens  *delegation.Tokens // may be nil
	log     *slog.Logger
	refused events
}

// noTokenTime is Kafka's timestamp for a client that may not make the request.
const noTokenTime = -1

var errTokenRequestNotAllowed = &controller.Refusal{
	Code: kerr.DelegationTokenRequestNotAllowed,
	Why:  "the client must log in by SASL or with a certificate, and not with a token",
}

// mayRequestTokens reports whether the client has logged in with a credential of its own.
func (r *request) mayRequestTokens() bool {
	return r.client.inProcess == nil && r.client.token == "" && r.client.aclClient().Principal != security.Anonymous
}

func (h *tokenHandler) admit(r *request) error {
	switch {
	case !r.mayRequestTokens():
		return errTokenRequestNotAllowed
	case !h.tokens.Enabled():
		return delegation.ErrDisabled
	}
	return nil
}

// change makes a change if the client is admitted, and records its outcome.
func (h *tokenHandler) change(r *request, do func(context.Context) (delegation.Token, error)) (t delegation.Token, code int16) {
	ctx, cancel := context.WithTimeout(r.whileConnected(), changeMax)
	defer cancel()
	err := h.admit(r)
	if err == nil {
		t, err = do(ctx)
	}
	if err == nil {
		expiry := time.UnixMilli(t.ExpiryMs).UTC().Format(time.RFC3339)
		r.recordChange(tokenResource(t.ID), fmt.Sprintf("owner %s, renewers %v, expires %s", t.Owner, t.Renewers, expiry), 0)
		return t, 0
	}
	r.recordChange(tokenResource(t.ID), *explain(err), codeOf(err))
	if h.refused.note() {
		h.log.Warn("refused a delegation token request", "request", r.api.name, "principal", shortened(r.client.principal), "why", err)
	}
	return delegation.Token{}, codeOf(err)
}

func tokenResource(id string) string {
	return acl.Resource{Type: acl.DelegationToken, Name: id}.String()
}

// CreateDelegationToken (38), versions 0 to 3. From version 3 on the owner may be another user.
func (h *tokenHandler) create(r *request) {
	req := r.body.(*kmsg.CreateDelegationTokenRequest)
	q := delegation.Request{Owner: requestedOwner(r), Requester: r.client.aclClient().Principal, MaxLifetimeMs: req.MaxLifetimeMillis}
	for _, renewer := range req.Renewers {
		q.Renewers = append(q.Renewers, joinPrincipal(renewer.PrincipalType, renewer.PrincipalName))
	}
	t, code := h.change(r, func(ctx context.Context) (delegation.Token, error) { return h.tokens.Create(ctx, q) })
	resp := createTokenResponse(r, code)
	if code == 0 {
		resp.IssueTimestamp, resp.ExpiryTimestamp, resp.MaxTimestamp = t.IssuedMs, t.ExpiryMs, t.MaxMs
		resp.TokenID, resp.HMAC = t.ID, h.tokens.HMAC(t.ID)
	}
	r.answer(resp)
}

func requestedOwner(r *request) security.Principal {
	req := r.body.(*kmsg.CreateDelegationTokenRequest)
	if name := nullable.OrEmpty(req.OwnerPrincipalName); name != "" {
		return joinPrincipal(nullable.OrEmpty(req.OwnerPrincipalType), name)
	}
	return r.client.aclClient().Principal
}

// createTokenResponse has no token yet.
func createTokenResponse(r *request, code int16) *kmsg.CreateDelegationTokenResponse {
	resp := &kmsg.CreateDelegationTokenResponse{ErrorCode: code, IssueTimestamp: noTokenTime, ExpiryTimestamp: noTokenTime, MaxTimestamp: noTokenTime}
	resp.PrincipalType, resp.PrincipalName = splitPrincipal(requestedOwner(r))
	resp.TokenRequesterPrincipalType, resp.TokenRequesterPrincipalName = splitPrincipal(r.client.aclClient().Principal)
	return resp
}

// RenewDelegationToken (39), versions 0 to 2.
func (h *tokenHandler) renew(r *request) {
	req := r.body.(*kmsg.RenewDelegationTokenRequest)
	t, code := h.change(r, func(ctx context.Context) (delegation.Token, error) {
		return h.tokens.Renew(ctx, req.HMAC, r.client.aclClient().Principal, req.RenewTimeMillis)
	})
	r.answer(&kmsg.RenewDelegationTokenResponse{ErrorCode: code, ExpiryTimestamp: answeredExpiry(t, code)})
}

// ExpireDelegationToken (40), versions 0 to 2.
func (h *tokenHandler) expire(r *request) {
	req := r.body.(*kmsg.ExpireDelegationTokenRequest)
	t, code := h.change(r, func(ctx context.Context) (delegation.Token, error) {
		return h.tokens.Expire(ctx, req.HMAC, r.client.aclClient().Principal, req.ExpiryPeriodMillis)
	})
	r.answer(&kmsg.ExpireDelegationTokenResponse{ErrorCode: code, ExpiryTimestamp: answeredExpiry(t, code)})
}

func answeredExpiry(t delegation.Token, code int16) int64 {
	if code == kerr.DelegationTokenRequestNotAllowed.Code {
		return noTokenTime
	}
	return t.ExpiryMs
}

// DescribeDelegationToken (41), versions 0 to 3: the tokens that name one of the owners in any
// role, with their HMACs. A null list asks for all, and an empty one for none.
func (h *tokenHandler) describe(r *request) {
	req := r.body.(*kmsg.DescribeDelegationTokenRequest)
	resp := &kmsg.DescribeDelegationTokenResponse{ErrorCode: codeOf(h.admit(r))}
	owners := map[security.Principal]bool{}
	for _, owner := range req.Owners {
		owners[joinPrincipal(owner.PrincipalType, owner.PrincipalName)] = true
	}
	isAsked := func(p security.Principal) bool { return req.Owners == nil || owners[p] }
	matches := func(t delegation.Token) bool {
		return (isAsked(t.Owner) || isAsked(t.Requester) || slices.ContainsFunc(t.Renewers, isAsked)) && r.mayDescribeToken(t)
	}
	if resp.ErrorCode == 0 {
		resp.TokenDetails = mapped(h.tokens.List(r.whileConnected(), matches), h.described)
	}
	r.answer(resp)
}

func (h *tokenHandler) described(t delegation.Token) kmsg.DescribeDelegationTokenResponseTokenDetail {
	d := kmsg.DescribeDelegationTokenResponseTokenDetail{
		TokenID: t.ID, HMAC: h.tokens.HMAC(t.ID), IssueTimestamp: t.IssuedMs, ExpiryTimestamp: t.ExpiryMs, MaxTimestamp: t.MaxMs,
	}
	d.PrincipalType, d.PrincipalName = splitPrincipal(t.Owner)
	d.TokenRequesterPrincipalType, d.TokenRequesterPrincipalName = splitPrincipal(t.Requester)
	for _, renewer := range t.Renewers {
		kind, name := splitPrincipal(renewer)
		d.Renewers = append(d.Renewers, kmsg.DescribeDelegationTokenResponseTokenDetailRenewer{PrincipalType: kind, PrincipalName: name})
	}
	return d
}

func joinPrincipal(kind, name string) security.Principal {
	return security.Principal(kind + ":" + name)
}

func splitPrincipal(p security.Principal) (kind, name string) {
	kind, name, _ = strings.Cut(string(p), ":")
	return kind, name
}
