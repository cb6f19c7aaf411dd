package kafkaadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// describeStreamsGroups takes the streams groups out of those that were not found. A member of a
// streams group is assigned the input partitions of its active tasks.
func describeStreamsGroups(ctx context.Context, cl *kgo.Client, failed map[string]error) (rows []Group) {
	for name, err := range failed {
		if !errors.Is(err, kerr.GroupIDNotFound) {
			continue
		}
		switch g, err := describeStreamsGroup(ctx, cl, name); {
		case err == nil:
			rows = append(rows, g)
			delete(failed, name)
		case !errors.Is(err, kerr.UnsupportedVersion) && !errors.Is(err, kerr.InvalidGroupID):
			failed[name] = err
		}
	}
	return rows
}

func describeStreamsGroup(ctx context.Context, cl *kgo.Client, name string) (Group, error) {
	admin := kadm.NewClient(cl)
	at := admin.FindGroupCoordinators(ctx, name)[name] // kgo does not route this request
	if at.Err != nil {
		return Group{}, at.Err
	}
	d, err := askStreamsGroup(ctx, cl.Broker(int(at.NodeID)), name)
	if err != nil {
		return Group{}, err
	}
	inputs, all := streamsInputs(d.Topology)
	var topics kadm.TopicDetails
	if len(all) > 0 {
		if topics, err = admin.ListTopics(ctx, all...); err != nil {
			return Group{}, err
		}
	}
	assignor := *cmp.Or(d.AssignorName, new("sticky"))
	g := newGroup(name, "streams", d.State, assignor, kadm.BrokerDetail{NodeID: at.NodeID, Host: at.Host, Port: at.Port})
	g.Epoch = d.AssignmentEpoch
	for _, m := range d.Members {
		row := Member{ID: m.MemberID, Client: m.ClientID, Host: m.ClientHost, topics: all}
		g.add(row, m.InstanceID, taskPartitions(m.Assignment.ActiveTasks, inputs, topics))
	}
	return g, nil
}

func askStreamsGroup(ctx context.Context, coordinator *kgo.Broker, name string) (d kmsg.StreamsGroupDescribeResponseGroup, err error) {
	req := &kmsg.StreamsGroupDescribeRequest{Groups: []string{name}}
	resp, err := req.RequestWith(ctx, coordinator)
	if err != nil {
		ask := &kmsg.ApiVersionsRequest{ClientSoftwareName: "sluice", ClientSoftwareVersion: "admin"}
		if served, failed := ask.RequestWith(ctx, coordinator); failed == nil && !kversion.FromApiVersionsResponse(served).HasKey(req.Key()) {
			return d, kerr.UnsupportedVersion
		}
		return d, err
	}
	if len(resp.Groups) != 1 {
		return d, fmt.Errorf("the coordinator described %d groups instead of one", len(resp.Groups))
	}
	return resp.Groups[0], kerr.ErrorForCode(resp.Groups[0].ErrorCode)
}

// streamsInputs returns the topics that each subtopology reads, and all of them.
func streamsInputs(topology *kmsg.StreamsGroupDescribeResponseGroupTopology) (inputs map[string][]string, all []string) {
	if topology == nil {
		return nil, nil
	}
	inputs = map[string][]string{}
	for _, s := range topology.Subtopologies {
		names := slices.Clone(s.SourceTopics)
		for _, t := range s.RepartitionSourceTopics {
			names = append(names, t.Topic)
		}
		inputs[s.SubtopologyID] = names
		all = append(all, names...)
	}
	return inputs, all
}

// taskPartitions looks at topics, since the inputs of a subtopology may differ in size.
func taskPartitions(tasks []kmsg.TaskIDs, inputs map[string][]string, topics kadm.TopicDetails) kadm.TopicsSet {
	set := kadm.TopicsSet{}
	for _, ids := range tasks {
		for _, topic := range inputs[ids.SubtopologyID] {
			for _, p := range ids.Partitions {
				if int(p) < len(topics[topic].Partitions) {
					set.Add(topic, p)
				}
			}
		}
	}
	return set
}
