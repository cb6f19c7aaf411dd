package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// servers are the processes of a tool that runs.
type servers struct {
	addrs     []string // where clients connect to
	processes []*exec.Cmd
}

// start starts the processes of a tool, each in a directory of its own below
// dir, and waits until clients can connect to all.
func (c comparison) start(ctx context.Context, tool, dir string) (*servers, error) {
	addrs, err := freeAddrs(2 * c.nodes)
	if err != nil {
		return nil, err
	}
	clients, routes := addrs[:c.nodes], addrs[c.nodes:]
	s := &servers{addrs: clients}
	for i := range c.nodes {
		own := filepath.Join(dir, fmt.Sprint("n", i+1))
		if err := s.begin(c, tool, own, i, routes); err != nil {
			s.stop()
			return nil, err
		}
	}
	for _, addr := range clients {
		if err := reachable(ctx, addr); err != nil {
			s.stop()
			return nil, fmt.Errorf("%w; the logs are %s-n*.log", err, dir)
		}
	}
	return s, nil
}

// begin starts node i.
func (s *servers) begin(c comparison, tool, dir string, i int, routes []string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	cmd, err := c.command(tool, dir, s.addrs[i], i, routes)
	if err != nil {
		return err
	}
	log, err := os.Create(filepath.Dir(dir) + "-" + filepath.Base(dir) + ".log")
	if err != nil {
		return err
	}
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		return err
	}
	s.processes = append(s.processes, cmd)
	return nil
}

// command is the one that runs node i of a tool.
func (c comparison) command(tool, dir, addr string, i int, routes []string) (*exec.Cmd, error) {
	if name, binary, _ := strings.Cut(tool, "="); name == "sluice" {
		flush := "os"
		if c.sync {
			flush = "always"
		}
		args := []string{"serve", "--data", filepath.Join(dir, "store"), "--kafka", addr, "--http", "127.0.0.1:0", "--flush", flush}
		if c.nodes > 1 {
			args = append(args, "--node", nodeName(i), "--cluster", routes[i], "--cluster-lines", c.lines, "--routes", routesTo(routes, i), "--bootstrap", strings.Join(nodeNames(c.nodes), ","))
		}
		return exec.Command(cmp.Or(binary, c.sluice), args...), nil
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	args := []string{"serve", tool, "-addr", addr, "-dir", dir}
	if c.sync && tool != "jetstream-lazy" {
		args = append(args, "-sync")
	}
	if c.nodes > 1 {
		args = append(args, "-name", nodeName(i), "-cluster", routes[i], "-routes", routesTo(routes, i))
	}
	return exec.Command(self, args...), nil
}

func nodeName(i int) string { return fmt.Sprint("n", i+1) }

func nodeNames(n int) []string {
	var names []string
	for i := range n {
		names = append(names, nodeName(i))
	}
	return names
}

// routesTo are the addresses of all nodes but number i, as NATS writes them.
func routesTo(routes []string, i int) string {
	var urls []string
	for j, r := range routes {
		if j != i {
			urls = append(urls, "nats://"+r)
		}
	}
	return strings.Join(urls, ",")
}

// freeAddrs are n addresses at which nobody listens. Their ports lie below those
// that the system gives to whoever asks for any, as the servers do.
func freeAddrs(n int) (addrs []string, err error) {
	for port := 20_000 + rand.IntN(10_000); len(addrs) < n; port++ {
		l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
		if errors.Is(err, syscall.EADDRINUSE) {
			continue
		}
		if err != nil {
			return nil, err
		}
		addrs = append(addrs, l.Addr().String())
		l.Close()
	}
	return addrs, nil
}

// stop kills all processes.
func (s *servers) stop() {
	for _, p := range s.processes {
		p.Process.Kill()
		p.Wait()
	}
}

// cpu is the CPU time of all processes, in seconds.
func (s *servers) cpu() (seconds float64) {
	for _, p := range s.processes {
		seconds += cpuOf(p.Process.Pid)
	}
	return seconds
}

// anon is the anonymous memory of all processes in MiB.
func (s *servers) anon() (mib float64) {
	for _, p := range s.processes {
		mib += anonOf(p.Process.Pid)
	}
	return mib
}

// retryEvery is how often something that a cluster refuses while it forms is
// tried again.
const retryEvery = 50 * time.Millisecond
