package serverprops

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/topologies/configs"
	"github.com/sluicehq/sluice/topologies/flume"
)

const (
	convertedVoters = 3
	// firstControllerPort is Kafka's usual one. A voter takes the next that is free on its host.
	firstControllerPort = 9093
	// firstGeneratedID is where ZooKeeper's ids begin.
	firstGeneratedID = 1001
)

// Converted is a broker's file for a cluster without ZooKeeper.
type Converted struct {
	Source  string
	Name    string // for the new file
	Text    []byte
	Changes []string // they show no secret
}

// oldBroker is a file of the ZooKeeper era.
type oldBroker struct {
	path       string
	properties []flume.Property
	values     map[string]string
	id         int // -1 if ZooKeeper assigns it
	endpoints
	host string // by which other brokers reach it
}

// Convert rewrites the files of one cluster's brokers. Those with the lowest ids become the voters.
func Convert(paths []string) ([]Converted, error) {
	var brokers []*oldBroker
	for _, path := range paths {
		b, err := readOldBroker(path)
		if err != nil {
			return nil, err
		}
		for _, other := range brokers {
			if b.id >= 0 && b.id == other.id {
				return nil, fmt.Errorf("%s and %s are both broker %d; give each broker's file once", other.path, path, b.id)
			}
			if !sameEnsemble(b.values[zooKeeperKey], other.values[zooKeeperKey]) {
				return nil, fmt.Errorf("%s and %s differ in %s; convert one cluster at a time, or make them equal", other.path, path, zooKeeperKey)
			}
		}
		if b.host == "" && len(paths) > 1 {
			return nil, fmt.Errorf("%s does not say by which host name other brokers reach it; set advertised.listeners", path)
		}
		brokers = append(brokers, b)
	}
	for _, b := range brokers {
		for id := firstGeneratedID; b.id < 0; id++ {
			if !slices.ContainsFunc(brokers, func(other *oldBroker) bool { return other.id == id }) {
				b.id = id
			}
		}
	}
	slices.SortFunc(brokers, func(a, b *oldBroker) int { return cmp.Compare(a.id, b.id) })
	voters := chooseVoters(brokers)
	var all []Converted
	for _, b := range brokers {
		c, err := b.convert(voters)
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	return all, nil
}

// sameEnsemble reports whether two connect strings have the same root and a server in common.
func sameEnsemble(a, b string) bool {
	serversA, rootA, _ := strings.Cut(a, "/")
	serversB, rootB, _ := strings.Cut(b, "/")
	return rootA == rootB && slices.ContainsFunc(configs.Members(serversA), func(server string) bool { return slices.Contains(configs.Members(serversB), server) })
}

func readOldBroker(path string) (*oldBroker, error) {
	properties, faults, err := readProperties(path)
	if err != nil {
		return nil, err
	}
	if len(faults) > 0 {
		return nil, errors.New(faults[0].String())
	}
	b := &oldBroker{path: path, properties: properties, values: map[string]string{}}
	for _, p := range properties {
		b.values[p.Key] = strings.TrimSpace(p.Value)
	}
	if b.values[zooKeeperKey] == "" || b.values["process.roles"] != "" {
		return nil, fmt.Errorf("%s is not the file of a broker with ZooKeeper; a KRaft node's file runs as it is: sluice serve --server-properties FILE", path)
	}
	text := cmp.Or(b.values["broker.id"], b.values["node.id"], "-1")
	if b.id, err = strconv.Atoi(text); err != nil || b.id < -1 {
		return nil, fmt.Errorf("%s: broker.id is a number from -1 up, not %q", path, text)
	}
	t := unreported(b.values)
	t.File = path
	if b.endpoints, _ = t.listeners(); t.Err() != nil {
		return nil, t.Err()
	}
	for _, list := range [][]listener{b.listen, b.advertised} {
		if l, ok := find(list, b.interBroker); ok && !l.wildcard() {
			b.host = l.host
		}
	}
	return b, nil
}

// chooseVoters returns controller.quorum.voters for brokers, which are sorted by id.
func chooseVoters(brokers []*oldBroker) string {
	var taken []address
	for _, b := range brokers {
		b.host = cmp.Or(b.host, "localhost")
		for _, l := range b.listen {
			taken = append(taken, address{b.host, l.port})
		}
	}
	var voters []string
	for _, b := range brokers[:min(len(brokers), convertedVoters)] {
		at := address{host: b.host}
		for port := firstControllerPort; at.port == "" || slices.ContainsFunc(taken, func(a address) bool { return a.port == at.port && a.sameHost(at) }); port++ {
			at.port = strconv.Itoa(port)
		}
		taken, voters = append(taken, at), append(voters, fmt.Sprintf("%d@%s", b.id, at))
	}
	return strings.Join(voters, ",")
}

var propertyEscapes = strings.NewReplacer(`\`, `\\`, "\n", `\n`, "\r", `\r`)

// convert turns the lines that go or change into comments, and appends the new ones.
func (b *oldBroker) convert(voters string) (Converted, error) {
	c := Converted{Source: b.path, Name: fmt.Sprintf("n%d.properties", b.id)}
	data, err := textfile.Read(b.path, fileBytesMax)
	if err != nil {
		return c, err
	}
	b.values["node.id"] = strconv.Itoa(b.id)
	added := append([]flume.Property{{Key: "node.id", Value: b.values["node.id"]}}, kraftProperties(b.values, voters)...)
	if strings.HasPrefix(b.values["authorizer.class.name"], "kafka.security.") {
		added = append(added, flume.Property{Key: "authorizer.class.name", Value: configs.StandardAuthorizer})
	}
	lines := strings.Split(strings.ReplaceAll(string(data), "\r\n", "\n"), "\n")
	var dropped, replaced []string
	for _, p := range b.properties {
		switch {
		case slices.ContainsFunc(added, func(a flume.Property) bool { return a.Key == p.Key }):
			replaced = append(replaced, p.Key)
		case removed.MatchString(p.Key), slices.Contains([]string{"broker.id", "host.name", "port", "advertised.host.name", "advertised.port"}, p.Key):
			dropped = append(dropped, p.Key)
		default:
			continue
		}
		for i, continued := p.Pos.Line-1, true; continued && i < len(lines); i++ {
			continued = (len(lines[i])-len(strings.TrimRight(lines[i], `\`)))%2 == 1
			lines[i] = "# " + lines[i]
		}
	}
	c.Changes = []string{"removed " + strings.Join(dropped, ", ")}
	text := strings.TrimRight(strings.Join(lines, "\n"), "\n") + "\n\n# Added by sluice convert, in place of ZooKeeper.\n"
	for _, p := range added {
		text += p.Key + "=" + propertyEscapes.Replace(p.Value) + "\n"
		verb := "added "
		if slices.Contains(replaced, p.Key) {
			verb = "changed to "
		}
		if config, known := configs.Broker.Find(p.Key); known && config.Sensitive {
			p.Value = masked
		}
		c.Changes = append(c.Changes, verb+p.Key+"="+p.Value)
	}
	c.Text = []byte(text)
	return c, nil
}
