package site

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
)

// jobRecords gives each partition of a job some.
const jobRecords = 20

// kcatJobs are transactions of librdkafka, which stays with the node that it began at for longer
// than franz-go does. Each has a new process and a new transactional id.
type kcatJobs struct {
	site      *site
	committed []bool // by job
}

func startKcatJobs(s *site) workload {
	k := &kcatJobs{site: s}
	return workload{name: "librdkafka's transactions", probes: []*probe{{name: "transaction of librdkafka", try: k.run, direct: true}}, verify: k.verify}
}

// run runs a job that knows one node at first: the worst one, during a network fault.
func (k *kcatJobs) run(ctx context.Context) error {
	bootstrap := cmp.Or(k.site.suspect.Load(), k.site.cluster.anyNode())
	job := len(k.committed)
	k.committed = append(k.committed, false)

	var input strings.Builder
	for key := range jobRecords {
		fmt.Fprintf(&input, "%d:%d\n", key, job)
	}
	ctx, cancel := context.WithTimeout(ctx, 3*requestMax)
	defer cancel()
	cmd := exec.CommandContext(ctx, "kcat", "-P", "-E", "-K:", "-t", "jobs", "-F", k.site.cluster.secure("kcat.conf"), "-b", bootstrap.Kafka,
		"-X", fmt.Sprint("transactional.id=job-", job), "-X", fmt.Sprint("transaction.timeout.ms=", transactionTimeout.Milliseconds()),
		"-X", "ssl.endpoint.identification.algorithm=none") // older versions cannot match an IP address
	cmd.Stdin = strings.NewReader(input.String())
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("kcat from %s: %w: %s", bootstrap.Name(), err, out[max(0, len(out)-300):])
	}
	k.committed[job] = true
	return nil
}

func (k *kcatJobs) verify(ctx context.Context) error {
	records, err := readTopic(ctx, k.site.cluster, "jobs")
	if err != nil {
		return err
	}
	visible := map[string]int{}
	for _, r := range records {
		visible[string(r.Value)]++
	}
	for job, committed := range k.committed {
		if n := visible[fmt.Sprint(job)]; n != jobRecords && (committed || n > 0) {
			err = errors.Join(err, fmt.Errorf("job %d (committed: %v) has %d of %d records", job, committed, n, jobRecords))
		}
	}
	return err
}
