package clientprops

import (
	"crypto/tls"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/topologies"
)

// Client is what settings come to.
type Client struct {
	Servers []string // bootstrap.servers
	Group   string   // group.id
	// TransactionalID, when set, makes a producer transactional.
	TransactionalID string
	// AutoCommit says that a consumer commits by itself; the default is true.
	AutoCommit bool
	// MaxPoll is max.poll.records.
	MaxPoll int
	// Spread is how a producer chooses partitions.
	Spread Spread
	// Options are for kgo.NewClient.
	Options []kgo.Opt
	// Remarks tell of settings that are taken and do nothing here, or otherwise.
	Remarks []string
	// QuietRemarks are, by name, those on tuning settings, which are too common to warn of in a log.
	QuietRemarks map[string]string

	values        map[string]string
	numbers       map[string]int64 // numeric settings, after clamping
	places        map[string]topologies.Pos
	current       string      // the setting being applied
	encrypted     bool        // by TLS
	tls           *tls.Config // if encrypted
	authenticated bool        // by SASL
	inFlight      int         // requests of a producer to a broker; 0: not set

	idempotentByDefault bool
}

// LookAgain is how soon a client asks again who leads a partition. franz-go's own
// 5 s are how long a client would stand still when a node is lost.
const LookAgain = 100 * time.Millisecond

// Value is a setting's text as it was given; "" when it was not.
func (c *Client) Value(name string) string { return c.values[name] }

// Span is a setting in ms; ok is false when it was not given.
func (c *Client) Span(name string) (d time.Duration, ok bool) {
	ms, ok := c.numbers[name]
	if !ok {
		var err error
		ms, err = strconv.ParseInt(c.values[name], 10, 64)
		ok = err == nil
	}
	return time.Duration(ms) * time.Millisecond, ok
}

// bytes is a setting in bytes, or standard when it was not given.
func (c *Client) bytes(name string, standard int) int {
	if n, ok := c.numbers[name]; ok {
		return int(n)
	}
	return standard
}

// remark notes what became of a setting.
func (c *Client) remark(name, what string) {
	c.Remarks = append(c.Remarks, place(c.places[name])+name+" "+what)
}

// property is one name that Kafka's clients know.
type property struct {
	side  Side // "": both
	apply func(c *Client, text string) error
	// inert says why the value changes nothing here; such a name is taken with a
	// remark unless it is quiet.
	inert string
	quiet bool
}

// Read makes a client of settings; later ones win. All that is wrong is told
// in one error, with places.
func Read(side Side, settings []Setting) (*Client, error) {
	c, wrong := read(side, settings)
	if len(wrong) == 0 {
		return c, nil
	}
	var lines []string
	for _, w := range wrong {
		lines = append(lines, place(w.Pos)+w.Name+": "+w.why)
	}
	return nil, fmt.Errorf("%s settings: %s", side, strings.Join(lines, "\n  "))
}

// mistake is a setting that cannot be used.
type mistake struct {
	Setting
	why string
}

func read(side Side, settings []Setting) (*Client, []mistake) {
	c := &Client{AutoCommit: true, MaxPoll: 500, values: map[string]string{}, Options: []kgo.Opt{kgo.MetadataMinAge(LookAgain)}}
	c.numbers, c.places = map[string]int64{}, map[string]topologies.Pos{}
	c.QuietRemarks = map[string]string{}
	last := map[string]Setting{}
	var order []string
	for _, s := range settings {
		if _, again := last[s.Name]; !again {
			order = append(order, s.Name)
		}
		last[s.Name] = s
		c.values[s.Name], c.places[s.Name] = strings.TrimSpace(s.Value), s.Pos
	}
	var wrong []mistake
	for _, name := range order {
		if err := c.take(side, last[name]); err != nil {
			wrong = append(wrong, mistake{last[name], err.Error()})
		}
	}
	if len(wrong) > 0 {
		return c, wrong
	}
	for _, w := range c.finish(side) {
		w.Pos = last[w.Name].Pos
		wrong = append(wrong, w)
	}
	if len(wrong) > 0 {
		return c, wrong
	}
	// Whatever is accepted here has to make a client.
	if err := kgo.ValidateOpts(c.Options...); err != nil {
		wrong = []mistake{{Setting{Name: "*"}, err.Error()}}
	}
	return c, wrong
}

func place(p topologies.Pos) string {
	if p.File == "" {
		return ""
	}
	return p.String() + ": "
}

func (c *Client) take(side Side, s Setting) error {
	p, known := properties[s.Name]
	switch {
	case !known:
		remark := fmt.Sprintf("%s%q is not a Kafka %s setting and is ignored, as in Kafka", place(s.Pos), s.Name, side)
		if near, ok := topologies.Nearest(s.Name, Names(side)); ok {
			remark += fmt.Sprintf("; did you mean %q?", near)
		}
		c.Remarks = append(c.Remarks, remark)
		return nil
	case p.side != "" && p.side != side:
		c.Remarks = append(c.Remarks, fmt.Sprintf("%s%s is a setting of the %s and is ignored", place(s.Pos), s.Name, p.side))
		return nil
	case p.apply == nil:
		remark := fmt.Sprintf("%s%s is accepted but has no effect: %s", place(s.Pos), s.Name, p.inert)
		if p.quiet {
			c.QuietRemarks[s.Name] = remark
		} else {
			c.Remarks = append(c.Remarks, remark)
		}
		return nil
	}
	c.current = s.Name
	return p.apply(c, strings.TrimSpace(s.Value))
}

// finish checks settings against each other.
func (c *Client) finish(side Side) (wrong []mistake) {
	wrong = c.secure()
	c.backoff()
	c.fitFrames()
	if side == Consumer {
		c.fitHeartbeat()
		return append(wrong, c.groupProtocol()...)
	}
	acks, idempotent := c.values["acks"], ""
	if on, err := boolean(c.values["enable.idempotence"]); err == nil {
		idempotent = strconv.FormatBool(on)
	}
	weak := acks == "0" || acks == "1"
	switch {
	case weak && idempotent == "true":
		wrong = append(wrong, mistake{Setting{Name: "acks"}, acks + " with enable.idempotence = true: Kafka refuses that too; want acks = all"})
	case weak && c.TransactionalID != "":
		wrong = append(wrong, mistake{Setting{Name: "acks"}, acks + " with transactional.id: want acks = all"})
	case idempotent == "false" && c.TransactionalID != "":
		wrong = append(wrong, mistake{Setting{Name: "enable.idempotence"}, "false with transactional.id: want true"})
	case weak || idempotent == "false":
		c.Options = append(c.Options, kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(max(c.inFlight, 1)))
	case c.inFlight > inFlightIdempotent:
		wrong = append(wrong, mistake{Setting{Name: "max.in.flight.requests.per.connection"},
			fmt.Sprintf("%d: an idempotent producer allows at most 5", c.inFlight)})
	default:
		c.idempotentByDefault = idempotent == "" && c.TransactionalID == ""
	}
	if c.values["linger.ms"] == "" {
		// What Kafka's own producer does since 4.0 waits 5 ms; before, none.
		c.Options = append(c.Options, kgo.ProducerLinger(0))
	}
	return wrong
}

// groupProtocol lets the broker deal out a group's partitions where group.protocol
// says so. franz-go does that only where its first balancer is one of the broker's.
func (c *Client) groupProtocol() (wrong []mistake) {
	assignor := c.values["group.remote.assignor"]
	if c.values["group.protocol"] != "consumer" {
		if assignor != "" {
			c.Remarks = append(c.Remarks, "group.remote.assignor is accepted but has no effect: it is for group.protocol = consumer")
		}
		return nil
	}
	for _, name := range []string{"partition.assignment.strategy", "session.timeout.ms", "heartbeat.interval.ms"} {
		if c.values[name] != "" {
			wrong = append(wrong, mistake{Setting{Name: name}, "set with group.protocol = consumer: Kafka refuses that too; the broker decides it"})
		}
	}
	balancer := kgo.StickyBalancer() // uniform, the broker's default
	if assignor == "range" {
		balancer = kgo.RangeBalancer()
	}
	c.Options = append(c.Options, kgo.ServerSideBalancer(), kgo.Balancers(balancer))
	return wrong
}

// Names are the settings that side knows, sorted.
func Names(side Side) []string {
	var names []string
	for name, p := range properties {
		if p.side == "" || p.side == side {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
