package clientprops

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/backoff"
)

// bounds is an inclusive range of values.
type bounds struct{ min, max int64 }

// The ranges of the Java client's numeric settings.
var (
	anyInt      = bounds{math.MinInt32, math.MaxInt32}
	anyLong     = bounds{math.MinInt64, math.MaxInt64}
	naturalInt  = bounds{0, math.MaxInt32}
	naturalLong = bounds{0, math.MaxInt64}
	positiveInt = bounds{1, math.MaxInt32}
)

const (
	// payloadMax bounds a fetch or a produce request; franz-go stops at 1 GiB with framing.
	payloadMax = 1<<30 - 1<<20
	// frameDefault is franz-go's default bound on one request or response.
	frameDefault = 100 << 20
	// clientIDMax is the longest client.id that franz-go takes.
	clientIDMax = 256
	// inFlightIdempotent is how many batches a broker deduplicates per partition.
	inFlightIdempotent = 5
)

// numeric is a setting that Java accepts within java and franz-go within usable.
// A value between the two is clamped, with a warning.
func numeric(java, usable bounds, apply func(c *Client, n int64)) property {
	return property{apply: func(c *Client, s string) error {
		n, err := number(s, java.min, java.max)
		if err != nil {
			return err
		}
		used := min(max(n, usable.min), usable.max)
		if used != n {
			c.remark(c.current, fmt.Sprintf("= %d is outside what this client supports; %d is used", n, used))
		}
		c.numbers[c.current] = used
		if apply != nil {
			apply(c, used)
		}
		return nil
	}}
}

// millis is a numeric setting in milliseconds.
func millis[O kgo.Opt](java, usable bounds, option func(time.Duration) O) property {
	return numeric(java, usable, func(c *Client, n int64) {
		c.Options = append(c.Options, option(time.Duration(n)*time.Millisecond))
	})
}

// byteCount is a numeric setting for the size of a fetch.
func byteCount[O kgo.Opt](option func(int32) O) property {
	return numeric(naturalInt, bounds{1, payloadMax}, func(c *Client, n int64) {
		c.Options = append(c.Options, option(int32(n)))
	})
}

// idleTimeout is connections.max.idle.ms, where a negative value means never.
func idleTimeout(c *Client, s string) error {
	usable := bounds{100, (15 * time.Minute).Milliseconds()}
	if strings.HasPrefix(s, "-") {
		usable.min = usable.max
	}
	return millis(anyLong, usable, kgo.ConnIdleTimeout).apply(c, s)
}

// deliveryTimeout is delivery.timeout.ms, where 0 means none.
func deliveryTimeout(c *Client, s string) error {
	usable := bounds{1000, math.MaxInt32}
	if n, err := number(s, 0, 0); err == nil {
		usable.min = n
	}
	return millis(naturalInt, usable, kgo.RecordDeliveryTimeout).apply(c, s)
}

func clientID(c *Client, s string) error {
	if len(s) > clientIDMax {
		s = strings.ToValidUTF8(s[:clientIDMax], "")
		c.remark("client.id", fmt.Sprintf("is truncated to %d bytes", clientIDMax))
	}
	c.Options = append(c.Options, kgo.ClientID(s))
	return nil
}

// boolean reads true or false in any case, as Java does.
func boolean(s string) (bool, error) {
	switch strings.ToLower(s) {
	case "true", "t", "1":
		return true, nil
	case "false", "f", "0":
		return false, nil
	}
	return false, fmt.Errorf("%q: want true or false", s)
}

// backoff sets the pause between retries: retry.backoff.ms, doubled up to the larger
// of retry.backoff.max.ms and reconnect.backoff.max.ms. franz-go has one for both.
func (c *Client) backoff() {
	first, _ := c.Span("retry.backoff.ms")
	retry, _ := c.Span("retry.backoff.max.ms")
	reconnect, _ := c.Span("reconnect.backoff.max.ms")
	if first+retry+reconnect == 0 {
		return
	}
	first = cmp.Or(first, 100*time.Millisecond)
	policy := backoff.Policy{Min: first, Max: max(first, cmp.Or(max(retry, reconnect), time.Second))}
	c.Options = append(c.Options, kgo.RetryBackoffFn(func(failures int) time.Duration {
		pause := policy.Delay(max(failures-1, 0))
		return pause - rand.N(pause/5) // jitter keeps clients from retrying in step
	}))
}

// fitHeartbeat keeps the heartbeat interval below the session timeout.
func (c *Client) fitHeartbeat() {
	session, _ := c.Span("session.timeout.ms")
	heartbeat, _ := c.Span("heartbeat.interval.ms")
	session, heartbeat = cmp.Or(session, 45*time.Second), cmp.Or(heartbeat, 3*time.Second) // franz-go's defaults
	if heartbeat < session {
		return
	}
	c.Options = append(c.Options, kgo.HeartbeatInterval(session/3))
	c.remark("heartbeat.interval.ms", fmt.Sprintf("= %d is not below session.timeout.ms; %d is used",
		heartbeat.Milliseconds(), (session/3).Milliseconds()))
}

// fitFrames lets requests and responses be as large as the settings for their content.
func (c *Client) fitFrames() {
	// A broker returns a first batch even if it exceeds fetch.max.bytes.
	if n, ok := c.numbers["fetch.max.bytes"]; ok {
		c.Options = append(c.Options, kgo.BrokerMaxReadBytes(int32(min(n+frameDefault, 1<<30))))
	}
	if n := c.numbers["batch.size"]; n > frameDefault-requestHead && c.values["max.request.size"] == "" {
		c.Options = append(c.Options, kgo.BrokerMaxWriteBytes(int32(n+requestHead)))
	}
}
