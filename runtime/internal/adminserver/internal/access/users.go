// Package access serves the admin API's routes for users, ACLs and the audit log. Users and
// ACLs go through the Kafka API as the caller, so its rules and its audit lines apply.
package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/kafka/nullable"
	"github.com/sluicehq/sluice/internal/security/scram"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/paging"
	"github.com/sluicehq/sluice/runtime/internal/localclient"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

const (
	nameMax     = 256
	passwordMax = 1024
)

var mechanisms = []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512}

// User is a principal with stored credentials, a role, or both.
type User struct {
	Name       string   `json:"name"`
	Mechanisms []string `json:"mechanisms"`
	Role       string   `json:"role,omitempty"`
	SuperUser  bool     `json:"superUser"`
}

// Roles are what a node's settings give to principals.
type Roles struct {
	HTTP      map[security.Principal]httpauth.Role
	SuperUser func(security.Principal) bool
}

func (r Roles) user(name string, mechanisms []string) User {
	p := security.User(name)
	role := max(r.HTTP[p], r.HTTP[security.Anonymous])
	if p != security.Anonymous {
		role = max(role, r.HTTP[httpauth.AnyUser])
	}
	return User{Name: name, Mechanisms: mechanisms, Role: role.String(), SuperUser: r.SuperUser(p)}
}

// UserList is a page of the users.
type UserList struct {
	paging.Page[User]
	LoginRequired bool `json:"loginRequired"`
}

// Users returns q's page of the SCRAM users and the others that have a role, by name.
func Users(ctx context.Context, c *kgo.Client, roles Roles, q paging.Query) (paging.Page[User], error) {
	stored, err := kadm.NewClient(c).DescribeUserSCRAMs(ctx)
	if err != nil {
		return paging.Page[User]{}, explain("list users", err, "", "Describe")
	}
	var users []User
	for name, u := range stored {
		var names []string
		for _, credential := range u.CredInfos {
			names = append(names, credential.Mechanism.String())
		}
		users = append(users, roles.user(name, names))
	}
	for p := range roles.HTTP {
		name, isUser := strings.CutPrefix(string(p), "User:")
		if _, listed := stored[name]; isUser && !listed {
			users = append(users, roles.user(name, []string{}))
		}
	}
	slices.SortFunc(users, func(a, b User) int { return cmp.Compare(a.Name, b.Name) })
	return paging.Select(users, q, func(u User) bool { return q.Matches(u.Name) }, nil), nil
}

// Password is a request's password. It encodes as a mask, which keeps it out of the audit log.
type Password string

// MarshalText returns the mask.
func (Password) MarshalText() ([]byte, error) { return []byte("[hidden]"), nil }

func (p Password) check() error {
	switch {
	case p == "" || len(p) > passwordMax:
		return localclient.Invalid("the password must have 1 to %d bytes", passwordMax)
	case strings.ContainsAny(string(p), "\x00\r\n"):
		return localclient.Invalid("the password must be one line without NUL bytes")
	}
	return nil
}

// UserPassword asks for a user to have a password.
type UserPassword struct {
	Name     string   `json:"name"`
	Password Password `json:"password"`
}

// NewUser asks for a user to be created.
type NewUser struct {
	UserPassword
	Mechanisms []string `json:"mechanisms,omitempty"`
}

// CreateUser adds a user that does not exist yet.
func CreateUser(ctx context.Context, c *kgo.Client, u NewUser) error {
	var credentials []kadm.CredInfo
	for _, m := range mechanisms {
		if len(u.Mechanisms) == 0 || slices.Contains(u.Mechanisms, m.String()) {
			credentials = append(credentials, kadm.CredInfo{Mechanism: m, Iterations: scram.MinIterations})
		}
	}
	if len(credentials) < len(u.Mechanisms) {
		return localclient.Invalid("mechanisms: want SCRAM-SHA-256, SCRAM-SHA-512 or both, each once")
	}
	switch has, err := credentialsOf(ctx, c, u.Name); {
	case err != nil:
		return err
	case len(has) > 0:
		return localclient.Invalid("user %q exists; change its password instead", u.Name)
	}
	return setPassword(ctx, c, u.UserPassword, credentials)
}

// ChangePassword replaces every credential of a user, so that the old password works for none.
func ChangePassword(ctx context.Context, c *kgo.Client, u UserPassword) error {
	credentials, err := existing(ctx, c, u.Name)
	if err != nil {
		return err
	}
	return setPassword(ctx, c, u, credentials)
}

// DeleteUser removes all credentials of a user. Its ACLs stay.
func DeleteUser(ctx context.Context, c *kgo.Client, name string) error {
	credentials, err := existing(ctx, c, name)
	for i := 0; err == nil && i < len(credentials); i++ {
		m := credentials[i].Mechanism
		answers, failed := kadm.NewClient(c).AlterUserSCRAMs(ctx, []kadm.DeleteSCRAM{{User: name, Mechanism: m}}, nil)
		err = explain(fmt.Sprintf("delete the %s credential of %q", m, name), cmp.Or(failed, answers[name].Err), answers[name].ErrMessage, "Alter")
	}
	return err
}

// setPassword sends a request for each credential: Kafka refuses a user named twice in one.
func setPassword(ctx context.Context, c *kgo.Client, u UserPassword, credentials []kadm.CredInfo) error {
	if err := u.Password.check(); err != nil {
		return err
	}
	for i, to := range credentials {
		answers, err := kadm.NewClient(c).AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: u.Name, Mechanism: to.Mechanism, Iterations: to.Iterations, Password: string(u.Password)}})
		what := fmt.Sprintf("set the %s credential of %q", to.Mechanism, u.Name)
		if i > 0 {
			what += fmt.Sprintf(" (that for %s is set)", credentials[0].Mechanism)
		}
		if err := explain(what, cmp.Or(err, answers[u.Name].Err), answers[u.Name].ErrMessage, "Alter"); err != nil {
			return err
		}
	}
	return nil
}

// credentialsOf returns none for a user that does not exist.
func credentialsOf(ctx context.Context, c *kgo.Client, name string) ([]kadm.CredInfo, error) {
	if name == "" || len(name) > nameMax {
		return nil, localclient.Invalid("the user's name must have 1 to %d bytes", nameMax)
	}
	found, err := kadm.NewClient(c).DescribeUserSCRAMs(ctx, name)
	u := found[name]
	if err == nil && !errors.Is(u.Err, kerr.ResourceNotFound) {
		err = u.Err
	}
	return u.CredInfos, explain(fmt.Sprintf("look up user %q", name), err, u.ErrMessage, "Describe")
}

func existing(ctx context.Context, c *kgo.Client, name string) ([]kadm.CredInfo, error) {
	credentials, err := credentialsOf(ctx, c, name)
	if err == nil && len(credentials) == 0 {
		err = localclient.Invalid("user %q has no stored credentials; create it first", name)
	}
	return credentials, err
}

// explain words the failure of what, for which the caller needs an ACL for operation on the
// cluster. message is the broker's, if it sent one.
func explain(what string, err error, message, operation string) error {
	code, isKafka := errors.AsType[*kerr.Error](err)
	switch {
	case err == nil:
		return nil
	case !isKafka:
		return fmt.Errorf("%s: %w", what, err)
	case code == kerr.ClusterAuthorizationFailed:
		return localclient.Reword(err, "%s: you need an ACL that allows %s on the cluster, or to be a super user; a role in the admin API is not enough", what, operation)
	case code == kerr.PolicyViolation:
		err = kerr.ClusterAuthorizationFailed // a matter of who asks, so 403
	}
	return localclient.Reword(err, "%s: %s", what, cmp.Or(message, code.Description))
}

// explainCode is explain for the error fields of a response.
func explainCode(what string, code int16, message *string, operation string) error {
	return explain(what, kerr.ErrorForCode(code), nullable.OrEmpty(message), operation)
}
