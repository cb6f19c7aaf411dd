package serverprops

import (
	"cmp"
	"strings"

	"github.com/sluicehq/sluice/topologies/configs"
)

// fillProtocolMap adds the default of the image confluent-local, if a listener needs it.
func (v *variables) fillProtocolMap() {
	if _, listens := v.protocols()["PLAINTEXT_HOST"]; listens {
		v.fill(protocolMapKey, "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT", imageDefault)
	}
}

// fillKRaft adds what the images of Debezium and Bitnami take from Kafka's sample files.
// The other images do not start without it. declared means that the user has set listeners.
func (v *variables) fillKRaft(declared bool) {
	if v.get(zooKeeperKey) != "" && v.get("process.roles") == "" {
		return
	}
	if _, listens := v.protocols()[addedListener]; listens {
		v.fill("controller.listener.names", addedListener, imageDefault)
	}
	if v.get(votersKey)+v.get(serversKey) == "" {
		return
	}
	v.fill("process.roles", "broker,controller", imageDefault)
	v.fill("controller.listener.names", addedListener, imageDefault)
	if v.get("broker.id") == "" && len(configs.Members(v.get(votersKey)+","+v.get(serversKey))) == 1 {
		v.fill("node.id", "1", imageDefault)
	}
	if !declared && strings.Contains(v.get("process.roles"), "controller") {
		v.addControllerListener()
	}
}

func (v *variables) addControllerListener() {
	name, _, _ := strings.Cut(v.get("controller.listener.names"), ",")
	listeners := configs.Members(v.get("listeners"))
	if strings.Contains(v.get("listeners"), name+"://") {
		return
	}
	if len(listeners) == 0 && strings.Contains(v.get("process.roles"), "broker") {
		listeners = []string{"PLAINTEXT://:9092"}
	}
	own, ok := parseAddress(":" + v.unread["CONTROLLER_PORT"]) // Debezium's, or a link's tcp://HOST:PORT
	if !ok {
		own = address{port: "9093"}
	}
	listeners = append(listeners, name+"://"+own.String())
	v.put("listeners", strings.Join(listeners, ","), cmp.Or(v.property("listeners").Pos.File, imageDefault))
}

// onlyPlaintext reports whether a list of listeners has just Kafka's default name.
func onlyPlaintext(list string) bool {
	return strings.HasPrefix(list, "PLAINTEXT://") && len(configs.Members(list)) == 1
}
