package kafkatools

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/container"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/runtime/admin"
)

var errRemoteController = errors.New("it is not a listener of the node in this container; pass --bootstrap-server with a broker's address")

func withController(cmd *cobra.Command) *string {
	return cmd.Flags().String("bootstrap-controller", "", "instead of --bootstrap-server: the controller listener of the node in this container")
}

// askController describes the quorum for a controller's health check. A controller listener does
// not speak Kafka's protocol, so this asks the admin socket of the local node, if addresses name it.
func askController(cmd *cobra.Command, broker *kafkaclient.BrokerFlags, addresses string) (q admin.Quorum, err error) {
	limit, err := broker.APITimeout(cmd)
	if err != nil {
		return q, err
	}
	retriable := func(err error) bool {
		return !errors.Is(err, errRemoteController) && !errors.Is(err, admin.ErrForbidden)
	}
	wait := cli.Wait{For: "the controller at " + addresses, Limit: limit, Retriable: retriable, Notes: cmd.ErrOrStderr()}
	err = wait.Until(cmd.Context(), func(ctx context.Context) (err error) {
		q, err = localQuorum(ctx, localPorts(ctx, addresses))
		return err
	})
	if err != nil {
		return q, fmt.Errorf("--bootstrap-controller %s: %w", addresses, err)
	}
	return q, nil
}

func localQuorum(ctx context.Context, ports []string) (admin.Quorum, error) {
	if len(ports) == 0 {
		return admin.Quorum{}, errRemoteController
	}
	dir, err := container.FindNode("/proc")
	if err != nil {
		return admin.Quorum{}, errors.New("this user runs no node here, or several; check the node's log, or pass --bootstrap-server")
	}
	node, err := admin.NewClient(dir)
	if err != nil {
		return admin.Quorum{}, err
	}
	q, err := node.Quorum(ctx)
	hasPort := func(listener string) bool {
		return slices.Contains(ports, listener[strings.LastIndex(listener, ":")+1:])
	}
	if err == nil && !slices.ContainsFunc(splitConfigs(q.Listeners), hasPort) {
		err = errRemoteController
	}
	return q, err
}

// localPorts returns the ports of those addresses whose host is this machine.
func localPorts(ctx context.Context, addresses string) (ports []string) {
	own, _ := net.InterfaceAddrs() // without them, only loopback is local
	isLocal := func(ip net.IP) bool {
		return ip.IsLoopback() || ip.IsUnspecified() || slices.ContainsFunc(own, func(a net.Addr) bool {
			network, ok := a.(*net.IPNet)
			return ok && network.IP.Equal(ip)
		})
	}
	for _, address := range splitConfigs(addresses) {
		host, port, _ := net.SplitHostPort(address)
		if ips, _ := net.DefaultResolver.LookupIP(ctx, "ip", host); slices.ContainsFunc(ips, isLocal) {
			ports = append(ports, port)
		}
	}
	return ports
}

// quorumFromAdmin has no directory ids and no endpoints.
func quorumFromAdmin(state admin.Quorum) quorum {
	var q quorum
	q.LeaderID, q.LeaderEpoch, q.HighWatermark = state.Leader, state.LeaderEpoch, state.HighWatermark
	for _, m := range state.Members {
		replica := replicaState{ReplicaID: m.ID, LogEndOffset: m.LogEndOffset, LastFetchTimestamp: m.LastFetchMs, LastCaughtUpTimestamp: m.LastCaughtUpMs}
		if m.ID == state.Leader {
			q.leader = replica
		}
		if m.Voter || m.ID == state.Leader {
			q.CurrentVoters = append(q.CurrentVoters, replica)
		} else {
			q.Observers = append(q.Observers, replica)
		}
	}
	return q
}
