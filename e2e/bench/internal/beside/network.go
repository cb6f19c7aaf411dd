package beside

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
)

// namespace is a network namespace without a name. A process holds it until its input
// ends, so it goes with this program even after a SIGKILL.
type namespace struct {
	holder *exec.Cmd
	input  io.Closer
}

func newNamespace() (*namespace, error) {
	var stderr bytes.Buffer
	holder := exec.Command("unshare", "--net", "sh", "-c", "echo; exec cat")
	holder.Stderr = &stderr
	input, err := holder.StdinPipe()
	if err != nil {
		return nil, err
	}
	output, err := holder.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := holder.Start(); err != nil {
		return nil, err
	}
	n := &namespace{holder, input}
	// Before its line the holder may still be in the machine's own namespace.
	if _, err := output.Read(make([]byte, 1)); err != nil {
		n.close()
		return nil, fmt.Errorf("make a network namespace: %s", bytes.TrimSpace(stderr.Bytes()))
	}
	return n, nil
}

func (n *namespace) close() {
	_ = n.input.Close()
	_ = n.holder.Wait() // an interrupt may have ended it
}

// enter wraps a command. nsenter does not fork, so the process id is the command's.
func (n *namespace) enter(command ...string) []string {
	return append([]string{"nsenter", fmt.Sprintf("--net=/proc/%d/ns/net", n.holder.Process.Pid)}, command...)
}

func (n *namespace) run(ctx context.Context, lines ...string) error {
	for _, line := range lines {
		command := n.enter(strings.Fields(line)...)
		if out, err := exec.CommandContext(ctx, command[0], command[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", line, err, bytes.TrimSpace(out))
		}
	}
	return nil
}

// network has a namespace for each node, with a shaped link to a bridge in the
// client's namespace. Nothing joins it to the machine's network.
type network struct {
	client *namespace
	nodes  []*namespace
}

const subnet = "10.0.0."

func nodeHost(i int) string { return fmt.Sprint(subnet, i+1) }

func newNetwork(ctx context.Context, nodes, mbit int) (*network, error) {
	client, err := newNamespace()
	if err != nil {
		return nil, err
	}
	n := &network{client: client}
	err = client.run(ctx, "ip link add br0 type bridge", "ip addr add "+subnet+"254/24 dev br0", "ip link set br0 up")
	for err == nil && len(n.nodes) < nodes {
		err = n.addNode(ctx, mbit)
	}
	if err != nil {
		n.close()
		return nil, err
	}
	return n, nil
}

func (n *network) addNode(ctx context.Context, mbit int) error {
	node, err := newNamespace()
	if err != nil {
		return err
	}
	host, port := nodeHost(len(n.nodes)), fmt.Sprint("port", len(n.nodes))
	n.nodes = append(n.nodes, node)
	// The burst holds several GSO packets, which tbf would otherwise segment at the sender's cost.
	shape := func(device string) string {
		return fmt.Sprintf("tc qdisc add dev %s root tbf rate %dmbit burst 512kb latency 50ms", device, mbit)
	}
	err = n.client.run(ctx, fmt.Sprintf("ip link add %s type veth peer name eth0 netns %d", port, node.holder.Process.Pid),
		"ip link set "+port+" master br0 up", shape(port))
	if err != nil {
		return err
	}
	return node.run(ctx, "ip addr add "+host+"/24 dev eth0", "ip link set eth0 up", "ip link set lo up", shape("eth0"))
}

func (n *network) close() {
	for _, node := range n.nodes {
		node.close()
	}
	n.client.close()
}

// probeNetwork says why this machine cannot make a network: a privilege, a program or a kernel module.
func probeNetwork(ctx context.Context, mbit int) error {
	if os.Geteuid() != 0 {
		return errors.New("network namespaces need root")
	}
	n, err := newNetwork(ctx, 1, mbit)
	if err == nil {
		n.close()
	}
	return err
}
