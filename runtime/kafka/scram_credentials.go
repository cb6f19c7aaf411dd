package kafka

import (
	"context"
	"crypto/rand"
	"slices"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/security/scram"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/delegation"
)

// DescribeUserScramCredentials (50), version 0: the mechanisms and iterations of the
// named users, or of all.
func (h *securityHandler) describeSCRAMCredentials(r *request) {
	req := r.body.(*kmsg.DescribeUserSCRAMCredentialsRequest)
	resp := kmsg.NewPtrDescribeUserSCRAMCredentialsResponse()
	image := h.image()
	var names []string
	times := map[string]int{}
	for _, u := range req.Users {
		if times[u.Name]++; times[u.Name] == 1 {
			names = append(names, u.Name)
		}
	}
	if len(names) == 0 {
		names = image.Users().Names()
	}
	for _, name := range names {
		resp.Results = append(resp.Results, describedUser(image, name, times[name] > 1))
	}
	r.answer(resp)
}

func describedUser(image *controller.Image, name string, repeated bool) kmsg.DescribeUserSCRAMCredentialsResponseResult {
	to := kmsg.NewDescribeUserSCRAMCredentialsResponseResult()
	to.User = name
	if repeated {
		to.ErrorCode, to.ErrorMessage = kerr.DuplicateResource.Code, new("Cannot describe SCRAM credentials for the same user twice in a single request: "+shortened(name))
		return to
	}
	for _, kind := range scram.Mechanisms {
		if c, ok := image.Users().Credential(name, kind.Name); ok {
			to.CredentialInfos = append(to.CredentialInfos, kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo{Mechanism: kind.Code, Iterations: c.Iterations})
		}
	}
	if len(to.CredentialInfos) == 0 {
		to.ErrorCode, to.ErrorMessage = kerr.ResourceNotFound.Code, new("Attempt to describe a user credential that does not exist: "+shortened(name))
	}
	return to
}

// AlterUserScramCredentials (51), version 0: deletes and sets credentials. Each user has
// one result and, as in Kafka, may be named only once.
func (h *securityHandler) alterSCRAMCredentials(r *request) {
	names, changes := userChanges(r.body.(*kmsg.AlterUserSCRAMCredentialsRequest))
	owner := r.client.inProcess != nil && r.client.inProcess.Node // may write the data directory
	var valid []*userChange
	q := controller.AlterUsers{DecoyKey: rand.Text()}
	for _, name := range names {
		c := changes[name]
		if guard := h.credentials; guard != nil && !owner && !guard.MayAlter(r.client.adminPrincipal(), security.User(name)) {
			c.err = errPrivilegedUser
		}
		if c.err == nil {
			valid, q.Users = append(valid, c), append(q.Users, c.UserAlteration)
		}
	}
	if len(valid) > 0 {
		ctx, cancel := context.WithTimeout(r.whileConnected(), changeMax)
		defer cancel()
		results, err := alterUsers(ctx, h.catalog.Controller(), q)
		for i, c := range valid {
			c.err = resultOf(results, err, i)
			if c.err == nil && security.User(c.Name) == r.client.aclClient().Principal {
				r.client.password.Adopt()
			}
		}
	}
	resp := kmsg.NewPtrAlterUserSCRAMCredentialsResponse()
	for _, name := range names {
		err := changes[name].err
		resp.Results = append(resp.Results, kmsg.AlterUserSCRAMCredentialsResponseResult{User: name, ErrorCode: codeOf(err), ErrorMessage: explain(err)})
	}
	r.answer(resp)
}

// alterUsers removes the delegation tokens of the users that q deletes or gives a new password:
// whoever knew the old one may have made some. That comes first, so that a request that fails can be repeated.
func alterUsers(ctx context.Context, metadata controller.Ref, q controller.AlterUsers) ([]controller.Result, error) {
	if delegation.Stored(metadata.Image()) > 0 {
		if err := metadata.CatchUp(ctx); err != nil {
			return nil, err
		}
	}
	withdrawn := map[security.Principal]bool{}
	for _, u := range q.Users {
		stored := storedMechanisms(metadata.Image(), u.Name)
		deletes := len(u.Delete) > 0 && slices.Equal(u.Delete, stored)
		replaces := slices.ContainsFunc(stored, func(mechanism string) bool {
			_, sets := u.Set[mechanism]
			return sets
		})
		if deletes || replaces {
			withdrawn[security.User(u.Name)] = true
		}
	}
	if err := delegation.Revoke(ctx, metadata, withdrawn); err != nil {
		return nil, err
	}
	return metadata.AlterUsers(ctx, q)
}

// storedMechanisms returns those for which the user has a credential.
func storedMechanisms(image *controller.Image, user string) (names []string) {
	for _, kind := range scram.Mechanisms {
		if _, ok := image.Users().Credential(user, kind.Name); ok {
			names = append(names, kind.Name)
		}
	}
	return names
}

// errPrivilegedUser is no authorization error: clients take that for a missing ACL, and drop its message.
var errPrivilegedUser = &controller.Refusal{
	Code: kerr.PolicyViolation,
	Why: "This user is a super user or has a role in the admin API. Log in as that user, a super user or one of --http-admins, and not with a delegation token; " +
		"a first administrator comes from --initial-users, or is created before the node's settings name it",
}

// userChange is what a request does to one user, or why it cannot.
type userChange struct {
	controller.UserAlteration
	err error
}

func userChanges(req *kmsg.AlterUserSCRAMCredentialsRequest) (names []string, changes map[string]*userChange) {
	changes = map[string]*userChange{}
	add := func(c userChange) {
		switch earlier := changes[c.Name]; {
		case earlier == nil:
			names, changes[c.Name] = append(names, c.Name), &c
		case earlier.err == nil:
			earlier.err = &controller.Refusal{Code: kerr.DuplicateResource, Why: "A user credential cannot be altered twice in the same request"}
		}
	}
	for _, d := range req.Deletions {
		kind, err := scramOf(d.Name, d.Mechanism)
		add(userChange{controller.UserAlteration{Name: d.Name, Delete: []string{kind.Name}}, err})
	}
	for i := range req.Upsertions {
		u := &req.Upsertions[i]
		set, err := upserted(u)
		clear(u.SaltedPassword)
		add(userChange{controller.UserAlteration{Name: u.Name, Set: set}, err})
	}
	return names, changes
}

func upserted(u *kmsg.AlterUserSCRAMCredentialsRequestUpsertion) (map[string]scram.Credential, error) {
	kind, err := scramOf(u.Name, u.Mechanism)
	switch {
	case err != nil:
		return nil, err
	case u.Iterations < scram.MinIterations:
		return nil, unacceptable("Too few iterations")
	case u.Iterations > scram.MaxIterations:
		return nil, unacceptable("Too many iterations")
	case len(u.Salt) == 0 || len(u.Salt) > scram.MaxSaltBytes:
		return nil, unacceptable("The salt must have 1 to 1024 bytes")
	case len(u.SaltedPassword) == 0:
		return nil, unacceptable("The salted password must not be empty")
	}
	return map[string]scram.Credential{kind.Name: kind.Verifier(u.SaltedPassword, u.Salt, u.Iterations)}, nil
}

func scramOf(user string, code int8) (scram.Mechanism, error) {
	if user == "" {
		return scram.Mechanism{}, unacceptable("Username must not be empty")
	}
	if !utf8.ValidString(user) { // it would reach the controller as another name
		return scram.Mechanism{}, unacceptable("Username must be UTF-8")
	}
	for _, kind := range scram.Mechanisms {
		if kind.Code == code {
			return kind, nil
		}
	}
	return scram.Mechanism{}, &controller.Refusal{Code: kerr.UnsupportedSaslMechanism, Why: "Unknown SCRAM mechanism"}
}

func unacceptable(why string) error {
	return &controller.Refusal{Code: kerr.UnacceptableCredential, Why: why}
}
