package kafkatools

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/text/terminal"
)

// tokenAction is one action of kafka-delegation-tokens, with its flags.
type tokenAction struct {
	required, optional []string
	run                func(*tokenArguments, context.Context, *kadm.Client, io.Writer) error
}

var tokenActions = map[string]tokenAction{
	"create":   {[]string{"max-life-time-period"}, []string{"owner-principal", "renewer-principal"}, (*tokenArguments).create},
	"renew":    {[]string{"hmac", "renew-time-period"}, nil, (*tokenArguments).renew},
	"expire":   {[]string{"hmac", "expiry-time-period"}, []string{"renewer-principal"}, (*tokenArguments).expire},
	"describe": {nil, []string{"owner-principal", "renewer-principal"}, (*tokenArguments).describe},
}

type tokenArguments struct {
	owners, renewers principalList
	hmac             []byte
	periodMs         int64 // each action has one flag for it
}

func newKafkaDelegationTokens() *cobra.Command {
	cmd, broker := kafkaCommand("kafka-delegation-tokens", "Manage delegation tokens, like kafka-delegation-tokens.sh",
		`  sluice kafka-delegation-tokens --create --max-life-time-period -1 --renewer-principal User:yarn
  sluice kafka-delegation-tokens --describe --command-config client.properties`)
	a, f := &tokenArguments{}, cmd.Flags()
	f.Bool("create", false, "create a token")
	f.Bool("renew", false, "renew a token")
	f.Bool("expire", false, "expire a token")
	f.Bool("describe", false, "list the tokens that you may see, with their HMACs")
	f.Var(&a.owners, "owner-principal", "User:NAME to create a token for, or to list the tokens of")
	f.Var(&a.renewers, "renewer-principal", "User:NAME that may renew and expire the new token; repeatable")
	f.Int64Var(&a.periodMs, "max-life-time-period", 0, "milliseconds that the token lasts with all renewals; -1: the broker's limit")
	f.Int64Var(&a.periodMs, "renew-time-period", 0, "milliseconds that the token lasts from now; -1: the broker's limit")
	f.Int64Var(&a.periodMs, "expiry-time-period", 0, "milliseconds until the token expires; -1: remove it now")
	hmac := f.String("hmac", "", "the token's HMAC in base64")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		action, err := oneAction(cmd, "create", "renew", "expire", "describe")
		if err != nil {
			return err
		}
		if err := checkTokenFlags(cmd, action); err != nil {
			return &cli.UsageError{Err: fmt.Errorf("%s: %w", cmd.Name(), err)}
		}
		if a.hmac, err = base64.RawStdEncoding.DecodeString(strings.TrimRight(*hmac, "=")); err != nil {
			return &cli.UsageError{Err: fmt.Errorf("%s: --hmac is not base64; copy it from the HMAC column of --describe", cmd.Name())}
		}
		if action == "create" && len(a.owners) > 1 {
			warn(cmd.ErrOrStderr(), "--create uses only the first --owner-principal")
		}
		return broker.Asked(cmd, func(ctx context.Context, c *kadm.Client) error {
			err := tokenActions[action].run(a, ctx, c, cmd.OutOrStdout())
			code, _ := errors.AsType[*kerr.Error](err)
			return kafkaclient.Refusal(action+" delegation token", err, tokenRemedies[code])
		})
	}
	return cmd
}

// tokenRemedies stand in for the error messages that these APIs lack.
var tokenRemedies = map[*kerr.Error]string{
	kerr.DelegationTokenAuthDisabled:        "every node must have --delegation-token-key-file or delegation.token.secret.key",
	kerr.DelegationTokenRequestNotAllowed:   "log in by SASL or with a certificate, and not with a token; see --command-config",
	kerr.DelegationTokenAuthorizationFailed: "a token for another owner needs the ACL CreateTokens on that user",
	kerr.DelegationTokenOwnerMismatch:       "log in as the token's owner or as one of its renewers",
	kerr.PolicyViolation:                    "there may be too many tokens; the node's log has the reason",
}

func checkTokenFlags(cmd *cobra.Command, action string) error {
	for _, name := range []string{"hmac", "max-life-time-period", "renew-time-period", "expiry-time-period", "owner-principal", "renewer-principal"} {
		given, required := cmd.Flags().Changed(name), slices.Contains(tokenActions[action].required, name)
		switch {
		case required && !given:
			return fmt.Errorf("--%s needs --%s", action, name)
		case given && !required && !slices.Contains(tokenActions[action].optional, name):
			return fmt.Errorf("--%s cannot be used with --%s", action, name)
		}
	}
	return nil
}

// period does not overflow for Java's Long.MAX_VALUE.
func (a *tokenArguments) period() time.Duration {
	const longestMs = 1 << 43
	return time.Duration(min(max(a.periodMs, -1), longestMs)) * time.Millisecond
}

func (a *tokenArguments) create(ctx context.Context, c *kadm.Client, w io.Writer) error {
	_, _ = fmt.Fprintf(w, "Calling create token operation with renewers :[%s] , max-life-time-period :%d\n", a.renewers, a.periodMs)
	request := kadm.CreateDelegationToken{Renewers: a.renewers, MaxLifetime: a.period()}
	if len(a.owners) > 0 {
		request.Owner = &a.owners[0]
	}
	token, err := c.CreateDelegationToken(ctx, request)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(w, "Created delegation token with tokenId : %s\n%s", terminal.Escape(token.TokenID), tokenTable(token))
	return err
}

func (a *tokenArguments) renew(ctx context.Context, c *kadm.Client, w io.Writer) error {
	return a.setExpiry(ctx, w, "renew", c.RenewDelegationToken)
}

func (a *tokenArguments) expire(ctx context.Context, c *kadm.Client, w io.Writer) error {
	return a.setExpiry(ctx, w, "expire", c.ExpireDelegationToken)
}

// setExpiry does not repeat the HMAC as Kafka's tool does: its output often goes to a log.
func (a *tokenArguments) setExpiry(ctx context.Context, w io.Writer, verb string, send func(context.Context, []byte, time.Duration) (time.Time, error)) error {
	_, _ = fmt.Fprintf(w, "Calling %s token operation with hmac :[hidden] , %[1]s-time-period :%d\n", verb, a.periodMs)
	expiry, err := send(ctx, a.hmac, a.period())
	if err == nil {
		_, err = fmt.Fprintf(w, "Completed %s operation. New expiry date : %s\n", verb, tokenDate(expiry))
	}
	return err
}

func (a *tokenArguments) describe(ctx context.Context, c *kadm.Client, w io.Writer) error {
	whose := "current user."
	if len(a.owners) > 0 {
		whose = fmt.Sprintf("owners: [%s]", a.owners)
	}
	_, _ = fmt.Fprintln(w, "Calling describe token operation for", whose)
	tokens, err := c.DescribeDelegationTokens(ctx, a.owners...)
	if err == nil {
		_, err = fmt.Fprintf(w, "Total number of tokens : %d%s", len(tokens), tokenTable(tokens...))
	}
	return err
}

func tokenTable(tokens ...kadm.DelegationToken) string {
	const row = "\n%-15s %-30s %-15s %-15s %-25s %-15s %-15s %-15s\n"
	table := fmt.Appendf(nil, row, "TOKENID", "HMAC", "OWNER", "REQUESTER", "RENEWERS", "ISSUEDATE", "EXPIRYDATE", "MAXDATE")
	for _, t := range tokens {
		table = fmt.Appendf(table, row, terminal.Escape(t.TokenID), base64.StdEncoding.EncodeToString(t.HMAC),
			principalList{t.Owner}, principalList{t.TokenRequesterPrincipal}, "["+principalList(t.Renewers).String()+"]",
			tokenDate(t.IssueTimestamp), tokenDate(t.ExpiryTimestamp), tokenDate(t.MaxTimestamp))
	}
	return string(table)
}

func tokenDate(t time.Time) string { return t.Local().Format("2006-01-02T15:04") }

// principalList is the value of a repeatable flag.
type principalList []kadm.Principal

func (l *principalList) Set(text string) error {
	kind, name, _ := strings.Cut(strings.TrimSpace(text), ":")
	if kind == "" || name == "" {
		return errors.New("want TYPE:NAME, such as User:alice")
	}
	*l = append(*l, kadm.Principal{Type: kind, Name: name})
	return nil
}

func (l principalList) Type() string { return "principal" }

func (l principalList) String() string {
	var names []string
	for _, p := range l {
		names = append(names, p.Type+":"+p.Name)
	}
	return terminal.Escape(strings.Join(names, ", "))
}
