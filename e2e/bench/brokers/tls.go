package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// tlsComparison measures the CPU of servers that speak TLS 1.3 with AES-128-GCM. Unlike
// comparison it keeps them running, since a JVM needs time to compile its hot paths.
type tlsComparison struct {
	load
	runs, warmups int
	tools         []string // sluice=BINARY or kafka=JARS
}

func (c tlsComparison) run(parent string) (err error) {
	dir, err := os.MkdirTemp(parent, "brokers-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	keystore := filepath.Join(dir, "keystore.pem")
	if c.tls, err = writeKeystore(keystore); err != nil {
		return err
	}
	var all []*servers
	for i, tool := range c.tools {
		s, err := startTLS(tool, filepath.Join(dir, fmt.Sprint(i)), keystore)
		if err != nil {
			return fmt.Errorf("%s: %w", tool, err)
		}
		defer s.stop()
		all = append(all, s)
	}
	produce, fetch := make([][]figure, len(all)), make([][]figure, len(all))
	for run := -c.warmups; run < c.runs; run++ {
		for i, s := range all {
			p, f, err := c.once(s, run)
			if err != nil {
				return fmt.Errorf("%s: %w", c.tools[i], err)
			}
			fmt.Fprintf(os.Stderr, "run %2d  CPU s/GB: produce %5.2f  fetch %5.2f  load %s  %s\n", run, p.cpu, f.cpu, loadAverage(), c.tools[i])
			if run >= 0 {
				produce[i], fetch[i] = append(produce[i], p), append(fetch[i], f)
			}
		}
	}
	fmt.Println("| work | tool | MB/s | CPU s/GB | first tool's CPU / this, per run |\n|---|---|--:|--:|---|")
	c.print("produce", produce)
	c.print("fetch", fetch)
	return nil
}

func (c tlsComparison) print(work string, all [][]figure) {
	for i, runs := range all {
		var ratios []float64
		for run, f := range runs {
			ratios = append(ratios, all[0][run].cpu/f.cpu)
		}
		fmt.Printf("| %s | %s | %.0f | %.2f | %.2f [%.2f-%.2f] |\n", work, c.tools[i], median(column(runs, func(f figure) float64 { return f.mbs })),
			median(column(runs, func(f figure) float64 { return f.cpu })), median(slices.Sorted(slices.Values(ratios))), slices.Min(ratios), slices.Max(ratios))
	}
}

// once fills a new topic, reads it and deletes it. Every other warm-up has small batches:
// large ones make too few requests for their path to be compiled.
func (c tlsComparison) once(s *servers, run int) (produce, fetch figure, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), runMax)
	defer cancel()
	l := c.load
	l.addrs, l.topic = s.addrs, fmt.Sprint("bench", run)
	if run < 0 && run%2 == 0 {
		l.batch, l.records = 16<<10, l.records/2
	}
	measure := func(work func(context.Context) (time.Duration, error)) (figure, error) {
		syscall.Sync()
		gb, before := float64(l.records)*float64(l.size)/1e9, s.cpu()
		took, err := work(ctx)
		return figure{mbs: gb * 1000 / took.Seconds(), cpu: (s.cpu() - before) / gb}, err
	}
	if err = l.create(ctx); err != nil {
		return produce, fetch, err
	}
	if produce, err = measure(l.produce); err != nil {
		return produce, fetch, err
	}
	if fetch, err = measure(l.consume); err != nil {
		return produce, fetch, err
	}
	cl, err := l.client()
	if err == nil {
		defer cl.Close()
		_, err = kadm.NewClient(cl).DeleteTopic(ctx, l.topic)
	}
	return produce, fetch, err
}

// kafkaProperties are Kafka's defaults, but for the cipher and for deleting topics at once.
const kafkaProperties = `process.roles=broker,controller
node.id=1
controller.quorum.voters=1@%[2]s
listeners=SSL://%[1]s,CONTROLLER://%[2]s
listener.security.protocol.map=SSL:SSL,CONTROLLER:PLAINTEXT
inter.broker.listener.name=SSL
controller.listener.names=CONTROLLER
log.dirs=%[3]s
log.segment.delete.delay.ms=200
log.initial.task.delay.ms=1000
ssl.cipher.suites=TLS_AES_128_GCM_SHA256
ssl.keystore.type=PEM
ssl.keystore.location=%[4]s
ssl.truststore.type=PEM
ssl.truststore.location=%[4]s
`

// startTLS starts one node that acknowledges before fsync, as Kafka does.
func startTLS(tool, dir, keystore string) (*servers, error) {
	addrs, err := freeAddrs(2)
	if err != nil {
		return nil, err
	}
	var cmd *exec.Cmd
	switch name, path, _ := strings.Cut(tool, "="); name {
	case "sluice":
		cmd = exec.Command(path, "serve", "--data", dir, "--kafka", "SSL://"+addrs[0], "--tls-cert", keystore, "--http", "127.0.0.1:0", "--flush", "os")
	case "kafka":
		properties := dir + ".properties"
		if err := os.WriteFile(properties, fmt.Appendf(nil, kafkaProperties, addrs[0], addrs[1], dir, keystore), 0o600); err != nil {
			return nil, err
		}
		java := func(args ...string) *exec.Cmd { // with the options of Kafka's scripts
			options := strings.Fields("-server -Xmx1G -Xms1G -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35 -XX:MaxInlineLevel=15 -Dorg.slf4j.simpleLogger.defaultLogLevel=error")
			return exec.Command("java", slices.Concat(options, []string{"-cp", filepath.Join(path, "*")}, args)...)
		}
		if out, err := java("kafka.tools.StorageTool", "format", "-t", "YnJva2Vycy1iZW5jaG1hcg", "-c", properties).CombinedOutput(); err != nil {
			return nil, fmt.Errorf("format: %w: %s", err, out)
		}
		cmd = java("kafka.Kafka", properties)
	default:
		return nil, errUsage
	}
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	s := &servers{addrs: addrs[:1], processes: []*exec.Cmd{cmd}}
	ctx, cancel := context.WithTimeout(context.Background(), runMax)
	defer cancel()
	if err := reachable(ctx, addrs[0]); err != nil {
		s.stop()
		return nil, err
	}
	return s, nil
}

// writeKeystore writes a self-signed certificate with its key, and returns a client that trusts it.
func writeKeystore(path string) (*tls.Config, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "bench"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, NotAfter: time.Now().AddDate(1, 0, 0)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	text := append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})...)
	client := &tls.Config{RootCAs: x509.NewCertPool()}
	client.RootCAs.AppendCertsFromPEM(text)
	return client, os.WriteFile(path, text, 0o600)
}
