package securityinit

import (
	"fmt"
	"math"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/runtime/config"
)

const nodesMax = 100

// layout is what init was told. It is kept in the directory for add-node and renew.
type layout struct {
	Admin string `json:"admin"`
	Ports ports  `json:"ports"` // of the first node on each host
	Nodes []node `json:"nodes"`
}

type ports struct {
	Kafka   int `json:"kafka"`
	HTTP    int `json:"http"`
	Cluster int `json:"cluster"`
}

type node struct {
	Name string `json:"name"`
	// Hosts are the names in its certificate. Clients and nodes dial the first.
	Hosts []string `json:"hosts"`
	Ports ports    `json:"ports"`
}

var (
	// A name becomes a directory, and stands unquoted in properties and YAML.
	plainName = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9._-]{0,62}$`)
	hostName  = regexp.MustCompile(`^[a-z0-9_]([a-z0-9_-]{0,62})(\.[a-z0-9_][a-z0-9_-]{0,62}){0,15}$`)
)

// parseNode reads NAME or NAME=HOST,HOST.
func parseNode(text string) (node, error) {
	name, hosts, given := strings.Cut(text, "=")
	if _, numbered := config.NumberOf(name); !numbered || !plainName.MatchString(name) {
		return node{}, fmt.Errorf("node %q: want NAME or NAME=HOST, with a name that ends in the broker id, as in n1=kafka1.example.com", text)
	}
	n := node{Name: name}
	if !given {
		return n, nil
	}
	n.Hosts = strings.Split(strings.ToLower(hosts), ",")
	for _, host := range n.Hosts {
		if ip := net.ParseIP(host); ip == nil && !hostName.MatchString(host) || ip.IsUnspecified() {
			return node{}, fmt.Errorf("node %s: %q is not a host name or an address that clients can dial; give it without a port", name, host)
		}
	}
	return n, nil
}

func (n node) local() bool { return n.Hosts[0] == "localhost" || net.ParseIP(n.Hosts[0]).IsLoopback() }

func (n node) address(port int) string { return net.JoinHostPort(n.Hosts[0], strconv.Itoa(port)) }

func (n node) listen(port int) string {
	if n.local() {
		return n.address(port)
	}
	if strings.Contains(n.Hosts[0], ":") {
		return "[::]:" + strconv.Itoa(port)
	}
	return "0.0.0.0:" + strconv.Itoa(port)
}

// add appends the node that text describes. Nodes that share a host get consecutive ports.
func (l *layout) add(text string) error {
	n, err := parseNode(text)
	if err != nil {
		return err
	}
	if len(l.Nodes) == nodesMax {
		return fmt.Errorf("more than %d nodes", nodesMax)
	}
	if n.Hosts == nil {
		n.Hosts = []string{"127.0.0.1"}
	}
	number, _ := config.NumberOf(n.Name)
	var taken []int
	offset := 0
	for _, other := range l.Nodes {
		switch its, _ := config.NumberOf(other.Name); {
		case its == number:
			return fmt.Errorf("node %s: %s has the broker id %d already", n.Name, other.Name, number)
		case other.local() != n.local():
			return fmt.Errorf("one of %s and %s is on loopback, where the other cannot reach it: give each node a host, as in %s=HOST", other.Name, n.Name, n.Name)
		case n.local() || other.Hosts[0] == n.Hosts[0]:
			offset, taken = offset+1, append(taken, other.Ports.Kafka, other.Ports.HTTP, other.Ports.Cluster)
		}
	}
	n.Ports = ports{l.Ports.Kafka + offset, l.Ports.HTTP + offset, l.Ports.Cluster + offset}
	for _, port := range []int{n.Ports.Kafka, n.Ports.HTTP, n.Ports.Cluster} {
		if port < 1 || port > math.MaxUint16 || slices.Contains(taken, port) {
			return fmt.Errorf("node %s: port %d is out of range or used twice; set --kafka-port, --http-port and --cluster-port further apart", n.Name, port)
		}
		taken = append(taken, port)
	}
	l.Nodes = append(l.Nodes, n)
	return nil
}

// list joins what of returns for each node.
func (l *layout) list(of func(node) string) string {
	var all []string
	for _, n := range l.Nodes {
		all = append(all, of(n))
	}
	return strings.Join(all, ",")
}

func (l *layout) bootstrapServers() string {
	return l.list(func(n node) string { return n.address(n.Ports.Kafka) })
}

func (n node) dnsNames() []string {
	return slices.DeleteFunc(slices.Clone(n.Hosts), func(host string) bool { return net.ParseIP(host) != nil })
}

const mechanism = "SCRAM-SHA-512"

// settings returns a node's settings file. A bootstrap voter starts the cluster; others join it.
func (l *layout) settings(n node, bootstrapVoter bool) []byte {
	var b []byte
	set := func(name, value string) { b = fmt.Appendf(b, "%s: %q\n", name, value) }
	file := func(name, file string) { set(name, "${settings.dir}/"+file) }
	b = fmt.Appendf(b, "# Settings of node %s, for sluice serve --settings. Flags override them.\n", n.Name)
	set("node", n.Name)
	b = append(b, "\n# Kafka clients: TLS, a password, and only what an ACL allows.\n"...)
	set("kafka", "SASL_SSL://"+n.listen(n.Ports.Kafka))
	if !n.local() {
		set("kafka-advertise", "SASL_SSL://"+n.address(n.Ports.Kafka))
	}
	file("tls-cert", keystoreFile)
	set("sasl-mechanisms", "SCRAM-SHA-256,SCRAM-SHA-512")
	file("initial-users", usersFile)
	b = append(b, "acls: true\n"...)
	set("super-users", "User:"+l.Admin)
	b = append(b, "\n# The admin API: HTTPS, and the same users.\n"...)
	set("http", n.listen(n.Ports.HTTP))
	b = append(b, "http-tls: true\n"...)
	if !n.local() {
		set("http-hosts", strings.Join(n.dnsNames(), ","))
	}
	if len(l.Nodes) == 1 {
		return b
	}
	b = append(b, "\n# Other nodes: mutual TLS and a shared key.\n"...)
	set("cluster", n.listen(n.Ports.Cluster))
	if !n.local() {
		set("cluster-advertise", n.address(n.Ports.Cluster))
	}
	set("routes", l.list(func(n node) string { return "nats://" + n.address(n.Ports.Cluster) }))
	if bootstrapVoter {
		set("bootstrap", l.list(func(n node) string { return n.Name }))
		set("bootstrap-expect", fmt.Sprint(len(l.Nodes)))
	}
	file("cluster-key", clusterKeyFile)
	file("cluster-cert", keystoreFile)
	file("cluster-cert-key", keystoreFile)
	file("cluster-ca", caCertFile)
	return b
}

// clientProperties holds the CA itself, so that the file works wherever it is copied.
func (l *layout) clientProperties(password string, ca []byte) []byte {
	return fmt.Appendf(nil, `# Credentials of the user %[2]s, for sluice's commands and Kafka's tools (--command-config).
bootstrap.servers=%[1]s
security.protocol=SASL_SSL
sasl.mechanism=%[4]s
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="%[2]s" password="%[3]s";
ssl.truststore.type=PEM
ssl.truststore.certificates=%[5]s
`, l.bootstrapServers(), l.Admin, password, mechanism, strings.ReplaceAll(strings.TrimSpace(string(ca)), "\n", "\\n\\\n  "))
}

// kcatConfig says the same by librdkafka's names.
func (l *layout) kcatConfig(password, caPath string) []byte {
	return fmt.Appendf(nil, `# Credentials of the user %[2]s, for kcat -F and other librdkafka clients.
bootstrap.servers=%[1]s
security.protocol=SASL_SSL
sasl.mechanisms=%[4]s
sasl.username=%[2]s
sasl.password=%[3]s
ssl.ca.location=%[5]s
`, l.bootstrapServers(), l.Admin, password, mechanism, caPath)
}
