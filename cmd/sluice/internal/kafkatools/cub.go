package kafkatools

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/client/zookeeper"
)

const (
	maxWaitSeconds = 1_000_000_000
	// probeTimeout bounds one attempt, so that a connection that hangs does not use up the wait.
	probeTimeout = 10 * time.Second
)

// cubCheck is something that cub can wait for.
type cubCheck struct {
	name, operands, meaning string
	run                     func(c *cub, operands []string) error
}

var cubChecks = []cubCheck{
	{"kafka-ready", "BROKERS", "the cluster has at least this many brokers", (*cub).awaitBrokers},
	{"zk-ready", "CONNECT", "ZooKeeper opens a session", (*cub).awaitZooKeeper},
	{"sr-ready", "HOST PORT", "a schema registry answers", awaitService("/config", "compatibilityLevel")},
	{"kr-ready", "HOST PORT", "a REST proxy answers", awaitService("/topics", "")},
	{"connect-ready", "HOST PORT", "Kafka Connect answers", awaitService("/", "version")},
	{"ksql-server-ready", "HOST PORT", "ksqlDB answers", awaitService("/info", "Ksql")},
	{"control-center-ready", "HOST PORT", "Control Center answers", awaitService("/", "Control Center")},
	{"http-ready", "URL", "a GET has a 2xx status", (*cub).awaitURL},
	{"wait", "HOST PORT", "the port accepts a connection", (*cub).awaitPort},
	{"path-wait", "PATH", "the file exists", (*cub).awaitPath},
}

func (c cubCheck) usage() string { return c.name + " " + c.operands + " SECONDS" }

// cub is one run of the command.
type cub struct {
	cmd    *cobra.Command
	broker *kafkaclient.BrokerFlags
	http   httpProbe
	limit  time.Duration
}

func newCub() *cobra.Command {
	cmd, broker := kafkaCommand("cub CHECK ARGUMENT... SECONDS", "Wait until a service is ready, like cub, dub and ub in Confluent's images",
		`  sluice cub kafka-ready -b localhost:9092 1 30
  sluice cub sr-ready localhost 8081 30`)
	cmd.Aliases, cmd.Args = []string{"dub", "ub"}, cobra.MinimumNArgs(1)
	cmd.Long = "Exits with 0 as soon as the check passes, and fails after SECONDS. The checks are:\n"
	for _, check := range cubChecks {
		cmd.Long += fmt.Sprintf("\n  %-40s%s", check.usage(), check.meaning)
	}
	broker.WithZooKeeper(cmd)
	c := &cub{cmd: cmd, broker: broker}
	c.http.flags(cmd.Flags())
	cmd.Flags().String("security-protocol", "PLAINTEXT", "with kafka-ready: security.protocol, unless the file of client properties sets it")
	withShorthands(cmd, map[string]string{"bootstrap-server": "b", "command-config": "c", "zookeeper": "z", "security-protocol": "s"})
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		for _, check := range cubChecks {
			if check.name == args[0] {
				return c.run(check, args[1:])
			}
		}
		return &cli.UsageError{Err: fmt.Errorf("%s has no check %q: it only waits for services; see %[1]s --help", cmd.CalledAs(), args[0])}
	}
	return cmd
}

func (c *cub) run(check cubCheck, args []string) error {
	count := len(strings.Fields(check.operands))
	if len(args) != count+1 {
		return &cli.UsageError{Err: fmt.Errorf("want %s %s", c.cmd.CalledAs(), check.usage())}
	}
	seconds, err := strconv.ParseFloat(args[count], 64)
	if inRange := seconds >= 0 && seconds <= maxWaitSeconds; err != nil || !inRange {
		return &cli.UsageError{Err: fmt.Errorf("timeout %q: want seconds, from 0 to %d", args[count], maxWaitSeconds)}
	}
	c.limit = time.Duration(max(seconds, 1) * float64(time.Second))
	return check.run(c, args[:count])
}

func (c *cub) awaitBrokers(operands []string) error {
	expected, err := strconv.Atoi(operands[0])
	if err != nil {
		return &cli.UsageError{Err: fmt.Errorf("kafka-ready %q: want a number of brokers", operands[0])}
	}
	if flag := c.cmd.Flags().Lookup("security-protocol"); flag.Changed {
		c.broker.SetDefault("security.protocol", flag.Value.String())
	}
	c.broker.Extra = []string{fmt.Sprint("default.api.timeout.ms=", c.limit.Milliseconds())}
	// The limit is for connecting and counting together.
	ctx, cancel := context.WithTimeout(c.cmd.Context(), c.limit)
	defer cancel()
	c.cmd.SetContext(ctx)
	return c.broker.Requested(c.cmd, func(ctx context.Context, cl *kgo.Client) error {
		metadata, err := clusterMetadata(ctx, cl)
		if err == nil && len(metadata.Brokers) < expected {
			return fmt.Errorf("%w: Expected %d brokers but found only %d", kafkaclient.ErrForming, expected, len(metadata.Brokers))
		}
		return err
	})
}

func (c *cub) awaitZooKeeper(operands []string) error {
	address, err := zookeeper.ParseAddress(operands[0])
	if err != nil {
		return &cli.UsageError{Err: fmt.Errorf("zk-ready: %w", err)}
	}
	return c.await("ZooKeeper at "+address.String(), func(ctx context.Context) error {
		return address.Read(ctx, "/", func(zookeeper.Session) error { return nil })
	})
}

func (c *cub) awaitPort(operands []string) error {
	address, err := hostPort(operands)
	if err != nil {
		return err
	}
	return c.await(address, func(ctx context.Context) error {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

func (c *cub) awaitPath(operands []string) error {
	return c.await(operands[0], func(context.Context) error {
		_, err := os.Stat(operands[0])
		return err
	})
}

func (c *cub) await(what string, probe func(context.Context) error) error {
	wait := cli.Wait{For: what, Limit: c.limit, Retriable: notDenied, Notes: c.cmd.ErrOrStderr()}
	err := wait.Until(c.cmd.Context(), func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		return probe(ctx)
	})
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%s has not answered within %s; check its log", what, c.limit)
	case err != nil:
		return fmt.Errorf("%s is not ready: %w", what, err)
	}
	return nil
}

func hostPort(operands []string) (string, error) {
	if _, err := strconv.ParseUint(operands[1], 10, 16); err != nil {
		return "", &cli.UsageError{Err: fmt.Errorf("port %q: want a number of at most 65535", operands[1])}
	}
	return net.JoinHostPort(operands[0], operands[1]), nil
}

// maxBodyBytes is how much of a response is searched for the expected text.
const maxBodyBytes = 1 << 20

var errHTTPLogin = errors.New("it refused the login; check --username and --password")

// httpProbe is how cub asks an HTTP service.
type httpProbe struct {
	secure, ignoreCert bool
	username, password string
}

func (p *httpProbe) flags(f *pflag.FlagSet) {
	f.BoolVar(&p.secure, "secure", false, "use HTTPS")
	f.BoolVar(&p.ignoreCert, "ignore-cert", false, "do not verify the HTTPS server's certificate")
	f.StringVar(&p.username, "username", "", "user for HTTP basic authentication")
	f.StringVar(&p.password, "password", "", "password for HTTP basic authentication")
}

// awaitService returns the check of a service whose page at path contains text.
func awaitService(path, text string) func(*cub, []string) error {
	return func(c *cub, operands []string) error {
		address, err := hostPort(operands)
		if err != nil {
			return err
		}
		page := &url.URL{Scheme: "http", Host: address, Path: path}
		if c.http.secure {
			page.Scheme = "https"
		}
		return c.await(page.String(), func(ctx context.Context) error { return c.http.get(ctx, page, text) })
	}
}

func (c *cub) awaitURL(operands []string) error {
	page, err := url.Parse(operands[0])
	if err != nil || page.Scheme != "http" && page.Scheme != "https" {
		return &cli.UsageError{Err: errors.New("http-ready: want a URL that begins with http:// or https://")}
	}
	return c.await(page.Host, func(ctx context.Context) error { return c.http.get(ctx, page, "") })
}

func (p *httpProbe) get(ctx context.Context, page *url.URL, text string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, page.String(), nil)
	if err != nil {
		return err
	}
	if p.username != "" || p.password != "" {
		request.SetBasicAuth(p.username, p.password)
	}
	client := http.Client{Transport: &http.Transport{
		Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: p.ignoreCert},
	}}
	response, err := client.Do(request)
	if err != nil {
		return errors.Unwrap(err) // without the URL, whose query may hold a secret
	}
	defer func() { _ = response.Body.Close() }()
	switch {
	case response.StatusCode == http.StatusUnauthorized:
		return errHTTPLogin
	case response.StatusCode/100 != 2:
		return fmt.Errorf("HTTP status %d", response.StatusCode)
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxBodyBytes))
	if err == nil && !strings.Contains(string(body), text) {
		return fmt.Errorf("its response lacks %q; check the host and the port", text)
	}
	return err
}

// notDenied reports whether waiting can help with err.
func notDenied(err error) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return !untrusted && !errors.Is(err, errHTTPLogin)
}
