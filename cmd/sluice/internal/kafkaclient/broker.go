// Package kafkaclient connects the commands to Kafka, produces and consumes for them, and words
// what kafkaadmin does for the topic and group commands.
package kafkaclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/kafka/alpn"
	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
	"github.com/sluicehq/sluice/internal/security/kdcwait"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

const (
	serversVariable = "SLUICE_BOOTSTRAP_SERVER"
	defaultBroker   = "127.0.0.1:9092"
	reachMax        = 5 * time.Second  // until somebody must have answered
	adminMax        = 30 * time.Second // for one question
)

// BrokerFlags are the flags of a command that speaks Kafka's protocol.
type BrokerFlags struct {
	servers   string
	file      string   // of client properties, read after --command-config
	Extra     []string // name=value, from flags
	defaults  []clientprops.Setting
	overrides []flagSetting
	asking    bool // for administration: settings of other clients are no news
	// Waits makes the command wait for a broker that is starting, as long as Kafka's tools do.
	Waits bool
	// Sync makes a producer wait for each record's acknowledgement before it sends the next.
	Sync      bool
	zooKeeper string // where to look up servers
	// controllers replace servers; see WithControllers.
	controllers string
	groups      []string // see ForGroups
}

// WithBroker gives cmd the flags --bootstrap-server and --command-config.
func WithBroker(cmd *cobra.Command) *BrokerFlags {
	f := &BrokerFlags{}
	cmd.Flags().StringVar(&f.servers, "bootstrap-server", cmp.Or(os.Getenv(serversVariable), defaultBroker),
		"Kafka brokers to connect to: HOST:PORT,... ("+serversVariable+")")
	cli.WithCommandConfig(cmd)
	return f
}

// WithConfig adds a file of Kafka client properties, under the name given, and
// single ones under the other.
func (f *BrokerFlags) WithConfig(cmd *cobra.Command, file, single string) *BrokerFlags {
	cmd.Flags().StringVar(&f.file, file, "", "file of Kafka client properties, plain or in producer.properties { ... } blocks")
	cmd.Flags().StringArrayVar(&f.Extra, single, nil, "Kafka client property as name=value; repeatable")
	return f
}

// SetFromFlag sets a property to the value of a flag. The flag's default gives way to files.
func (f *BrokerFlags) SetFromFlag(cmd *cobra.Command, flag, property string) {
	given := cmd.Flags().Lookup(flag)
	switch {
	case given.Changed && f.Waits:
		f.Override(flag, property, given.Value.String())
	case given.Changed:
		f.Extra = append([]string{property + "=" + given.Value.String()}, f.Extra...)
	default:
		f.SetDefault(property, given.Value.String())
	}
}

// SetDefault sets a property unless a file or a flag does.
func (f *BrokerFlags) SetDefault(property, value string) {
	f.defaults = append(f.defaults, clientprops.Setting{Name: property, Value: value})
}

// settings collects the properties. Later ones win: the environment, files, flags.
func (f *BrokerFlags) settings(cmd *cobra.Command, side clientprops.Side) ([]clientprops.Setting, error) {
	servers := clientprops.Setting{Name: "bootstrap.servers", Value: f.servers}
	settings := []clientprops.Setting{servers}
	common, fromFlag := cli.CommandConfig(cmd)
	for i, path := range []string{common, f.file} {
		if path == "" {
			continue
		}
		read, err := cli.ReadClientProperties(cmd, path, side)
		if err != nil {
			return nil, &cli.ExitError{Code: cli.ExitConfig, Err: fmt.Errorf("read client properties: %w", err)}
		}
		settings = append(settings, read...)
		if i == 0 && !fromFlag && os.Getenv(serversVariable) != "" {
			settings = append(settings, servers)
		}
	}
	if cmd.Flags().Changed("bootstrap-server") {
		settings = append(settings, servers)
	}
	if f.controllers != "" {
		settings = append(settings, clientprops.Setting{Name: "bootstrap.servers", Value: f.controllers})
	}
	for _, x := range f.Extra {
		name, value, ok := strings.Cut(x, "=")
		if !ok {
			return nil, &cli.UsageError{Err: fmt.Errorf("%q: want name=value", x)}
		}
		settings = append(settings, clientprops.Setting{Name: name, Value: value})
	}
	return settings, nil
}

// Read returns the client that the flags and their files describe.
func (f *BrokerFlags) Read(cmd *cobra.Command, side clientprops.Side) (*clientprops.Client, error) {
	settings, err := f.settings(cmd, side)
	if err != nil {
		return nil, err
	}
	remarks := f.overridden(settings)
	settings = slices.Concat(f.defaults, settings)
	for _, o := range f.overrides {
		settings = append(settings, o.Setting)
	}
	if f.Waits && f.asking {
		var more []string
		settings, more = adminSettings(settings)
		remarks = append(remarks, more...)
	}
	c, err := clientprops.Read(side, settings)
	if err == nil && f.zooKeeper != "" && f.controllers == "" && !cmd.Flags().Changed("bootstrap-server") {
		server, failed := f.findInZooKeeper(cmd, c)
		if failed != nil {
			return nil, failed
		}
		c, err = clientprops.Read(side, append(settings, clientprops.Setting{Name: "bootstrap.servers", Value: server}))
	}
	if err == nil && f.controllers != "" {
		c.NameProtocol(alpn.Client)
	}
	if err == nil {
		c.Options, err = withFailover(append(c.Options, warnOfSkips(cmd)))
	}
	if err != nil {
		return nil, &cli.ExitError{Code: cli.ExitConfig, Err: err}
	}
	for _, r := range append(remarks, f.warnings(c)...) {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning:", r)
	}
	return c, nil
}

// Dial makes a client and waits until a broker answers.
func Dial(ctx context.Context, servers []string, options ...kgo.Opt) (*kgo.Client, error) {
	return connect(options, func(cl *kgo.Client) error { return reach(ctx, servers, cl) })
}

// connect makes a client, and closes it again if await fails.
func connect(options []kgo.Opt, await func(*kgo.Client) error) (*kgo.Client, error) {
	cl, err := kgo.NewClient(options...)
	if err != nil {
		return nil, &cli.ExitError{Code: cli.ExitConfig, Err: err}
	}
	if err := await(cl); err != nil {
		cl.Close()
		return nil, err
	}
	return cl, nil
}

// reach waits until a broker answers cl.
func reach(ctx context.Context, servers []string, cl *kgo.Client) error {
	err := kdcwait.Within(ctx, reachMax, cl, func(ctx context.Context) error { return pingSeeds(ctx, servers, cl) })
	return connectError(ctx, servers, reachMax, err)
}

// connectError adds the next step to err, the result of trying servers for up to limit.
func connectError(ctx context.Context, servers []string, limit time.Duration, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(ctx.Err(), context.Canceled):
		return ctx.Err()
	case clientprops.Explained(err):
		return &cli.ExitError{Code: cli.ExitUnreachable, Err: fmt.Errorf("cannot connect to Kafka at %s: %w\nclient properties come from --command-config FILE",
			strings.Join(servers, ","), clientprops.Explain(err))}
	}
	where := fmt.Errorf("%s (%w)", strings.Join(servers, ","), lastOf(err, limit))
	if all, ok := errors.AsType[*seedErrors](err); ok {
		where = errors.New(all.each())
	}
	return &cli.ExitError{Code: cli.ExitUnreachable, Err: fmt.Errorf("no Kafka broker answers at %w; check --bootstrap-server, or start one: sluice serve", where)}
}

// lastOf is the innermost reason, which is what a person needs.
func lastOf(err error, limit time.Duration) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return errors.New("no answer within " + limit.String())
	}
	for {
		inner := errors.Unwrap(err)
		if inner == nil {
			return err
		}
		err = inner
	}
}

// readAdmin is Read for administration.
func (f *BrokerFlags) readAdmin(cmd *cobra.Command) (*clientprops.Client, error) {
	quiet := *f
	quiet.asking = true
	return quiet.Read(cmd, clientprops.Consumer)
}

// raw connects for administration.
func (f *BrokerFlags) raw(cmd *cobra.Command) (*kgo.Client, error) {
	c, err := f.readAdmin(cmd)
	if err != nil {
		return nil, err
	}
	return Dial(cmd.Context(), c.Servers, c.Options...)
}

// Asked runs one administrative question with its time limit.
func (f *BrokerFlags) Asked(cmd *cobra.Command, ask func(ctx context.Context, c *kadm.Client) error) error {
	return f.Requested(cmd, func(ctx context.Context, cl *kgo.Client) error { return ask(ctx, kadm.NewClient(cl)) })
}

// Requested is asked for what franz-go has no administrative call for.
// With Waits it may call ask again, which must therefore get its writer from cmd.
func (f *BrokerFlags) Requested(cmd *cobra.Command, ask func(ctx context.Context, cl *kgo.Client) error) error {
	c, err := f.readAdmin(cmd)
	if err != nil {
		return err
	}
	cl, err := f.dial(cmd, c.Servers, apiTimeout(c), c.Options)
	if err != nil {
		return err
	}
	defer cl.Close()
	if err := f.awaitCoordinators(cmd, apiTimeout(c), cl); err != nil {
		return err
	}
	if f.Waits {
		return askUntilReady(cmd, apiTimeout(c), func(ctx context.Context) error { return ask(ctx, cl) })
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), adminMax)
	defer cancel()
	return ask(ctx, cl)
}

// Refusal is a broker's answer in one sentence: what was asked, the code, what
// it means, and what else the broker said.
func Refusal(what string, err error, more string) error {
	if err == nil {
		return nil
	}
	if step, ok := errors.AsType[*kafkaadmin.RequestError](err); ok {
		what, err = what+": "+step.What, step.Err
	}
	what = terminal.Escape(what)
	if refused, ok := errors.AsType[*kafkaadmin.RefusedError](err); ok {
		err, more = refused.Code, refused.Message
	}
	var ke *kerr.Error
	if !errors.As(err, &ke) || clientprops.Explained(err) {
		return fmt.Errorf("%s: %w", what, clientprops.Explain(err))
	}
	var said *kadm.ErrAndMessage
	if errors.As(err, &said) && more == "" {
		more = said.ErrMessage
	}
	if more == "" {
		more = ke.Description
	}
	return fmt.Errorf("%s: %w: %s", what, errorName{ke}, terminal.Escape(strings.TrimSuffix(strings.TrimPrefix(more, ke.Message+": "), ".")))
}

// Worded words the errors of kafkaadmin's requests as Refusal does.
func Worded(err error) error {
	switch e := err.(type) { // what wraps one of them has its own words
	case *kafkaadmin.RequestError:
		return Refusal(e.What, e.Err, "")
	case interface{ Unwrap() []error }:
		var all []error
		for _, one := range e.Unwrap() {
			all = append(all, Worded(one))
		}
		return errors.Join(all...)
	}
	return err
}

// errorName is one of Kafka's errors without its description.
type errorName struct{ code *kerr.Error }

func (e errorName) Error() string { return e.code.Message }
func (e errorName) Unwrap() error { return e.code }

// Pairs reads k=v pairs. A value may be in brackets: [a,b].
func Pairs(flag string, given []string) (map[string]*string, error) {
	m := map[string]*string{}
	for _, g := range given {
		k, v, ok := strings.Cut(g, "=")
		k, v = strings.TrimSpace(k), strings.TrimSpace(v)
		if !ok || k == "" {
			return nil, &cli.UsageError{Err: fmt.Errorf("--%s %s: want name=value", flag, g)}
		}
		v = strings.TrimSuffix(strings.TrimPrefix(v, "["), "]")
		m[k] = &v
	}
	return m, nil
}
