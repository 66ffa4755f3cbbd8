// A server for cluster-autoscaler's external gRPC protocol, for `cargo xtask judge grpc`.
//
// Its argument is the wire format, 1.34 or 1.35. It reads the files cert, key and cacert, listens on
// loopback, and prints its address. It has one group, with a quota of two machines. It is built with
// the modules of tests/kube.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"path"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/timestamppb"
	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	service = "/clusterautoscaler.cloudprovider.v1.externalgrpc.CloudProvider"
	quota   = 2
)

// message is an encoded message, which is written and read by field number.
type message []byte

func (m message) with(field protowire.Number, value []byte) message {
	return protowire.AppendBytes(protowire.AppendTag(m, field, protowire.BytesType), value)
}

func (m message) withText(field protowire.Number, value string) message {
	return m.with(field, []byte(value))
}

func (m message) withInt(field protowire.Number, value int) message {
	return protowire.AppendVarint(protowire.AppendTag(m, field, protowire.VarintType), uint64(value))
}

// raw returns the first such field, without its tag and with it.
func (m message) raw(field protowire.Number) (value, whole []byte) {
	for len(m) > 0 {
		number, _, length := protowire.ConsumeField(m)
		if number == field {
			return m[protowire.SizeTag(number):length], m[:length]
		}
		m = m[length:]
	}
	return nil, nil
}

func (m message) get(field protowire.Number) message {
	raw, _ := m.raw(field)
	value, _ := protowire.ConsumeBytes(raw)
	return value
}

func (m message) number(field protowire.Number) int {
	raw, _ := m.raw(field)
	value, _ := protowire.ConsumeVarint(raw)
	return int(int32(value))
}

type cloud struct {
	mutex sync.Mutex
	isOld bool
	// The instances beyond the quota have no machine.
	instances []int
	last      int
}

func (c *cloud) handle(_ any, stream grpc.ServerStream) error {
	var request, response emptypb.Empty
	if err := stream.RecvMsg(&request); err != nil {
		return err
	}
	method, _ := grpc.MethodFromServerStream(stream)
	if _, hasDeadline := stream.Context().Deadline(); !hasDeadline || path.Dir(method) != service {
		return errors.New("the call has no deadline, or is for another service")
	}
	c.mutex.Lock()
	defer c.mutex.Unlock()
	answer, err := c.answer(path.Base(method), message(request.ProtoReflect().GetUnknown()))
	if err != nil {
		return err
	}
	response.ProtoReflect().SetUnknown([]byte(answer))
	return stream.SendMsg(&response)
}

func (c *cloud) answer(method string, request message) (message, error) {
	switch method {
	case "Refresh":
		return nil, nil
	case "NodeGroups":
		return message{}.with(1, message{}.withText(1, "workers").withInt(3, 9)), nil
	case "NodeGroupTargetSize":
		return message{}.withInt(1, len(c.instances)), nil
	case "NodeGroupNodes":
		return c.list(), nil
	case "NodeGroupTemplateNodeInfo":
		return c.template(), nil
	case "PricingNodePrice":
		price := math.Float64bits(0.25 * c.period(request).Hours())
		return protowire.AppendFixed64(protowire.AppendTag(nil, 1, protowire.Fixed64Type), price), nil
	case "NodeGroupGetOptions":
		return message{}.with(1, c.options(request.get(2))), nil
	case "NodeGroupIncreaseSize":
		return nil, c.increase(request.number(1))
	case "NodeGroupDecreaseTargetSize":
		size := len(c.instances) + request.number(1)
		if size < quota || len(c.instances) <= size {
			return nil, errors.New("the delta must be negative, and spare the machines")
		}
		c.instances = c.instances[:size]
		return nil, nil
	case "NodeGroupDeleteNodes":
		return nil, c.remove(string(request.get(1).get(2)))
	}
	return nil, status.Error(codes.Unimplemented, method)
}

func (c *cloud) list() (all message) {
	for at, number := range c.instances {
		state := message{}.withInt(1, 1)
		if quota <= at {
			state = message{}.withInt(1, 2).with(2, message{}.withText(1, "QUOTA_EXCEEDED").withInt(3, 1))
		}
		all = all.with(1, message{}.withText(1, fmt.Sprint("go://", number)).with(2, state))
	}
	return all
}

func (c *cloud) increase(delta int) error {
	if quota < len(c.instances) {
		return errors.New("quota: über 100 %")
	}
	for range delta {
		c.last++
		c.instances = append(c.instances, c.last)
	}
	return nil
}

// remove finds a machine by the name of its Node, and a request by its id.
func (c *cloud) remove(name string) error {
	for at, number := range c.instances {
		if name == fmt.Sprint("node-", number) || (quota <= at && name == fmt.Sprint("go://", number)) {
			c.instances = slices.Delete(c.instances, at, at+1)
			return nil
		}
	}
	return errors.New("no Node has this name")
}

func (c *cloud) template() message {
	resources := func(cpu string) core.ResourceList {
		return core.ResourceList{"cpu": resource.MustParse(cpu), "memory": resource.MustParse("16Gi")}
	}
	node := core.Node{
		ObjectMeta: meta.ObjectMeta{Labels: map[string]string{"size": "m", core.LabelHostname: "made-up"}},
		Spec:       core.NodeSpec{Taints: []core.Taint{{Key: "batch", Effect: core.TaintEffectNoSchedule}}},
		Status:     core.NodeStatus{Capacity: resources("4"), Allocatable: resources("3900m")},
	}
	if c.isOld {
		return message{}.with(1, must(node.Marshal()))
	}
	return message{}.with(2, must(node.Marshal()))
}

func (c *cloud) period(request message) time.Duration {
	if c.isOld {
		var start, end meta.Time
		must(0, errors.Join(start.Unmarshal(request.get(2)), end.Unmarshal(request.get(3))))
		return end.Sub(start.Time)
	}
	var start, end timestamppb.Timestamp
	must(0, errors.Join(proto.Unmarshal(request.get(4), &start), proto.Unmarshal(request.get(5), &end)))
	return end.AsTime().Sub(start.AsTime())
}

// options returns the defaults in the server's format, with its own scaleDownUnreadyTime.
func (c *cloud) options(defaults message) (options message) {
	fields := []protowire.Number{1, 2, 8, 10}
	options = options.with(9, must(proto.Marshal(durationpb.New(time.Hour))))
	if c.isOld {
		fields = []protowire.Number{1, 2, 3, 5}
		options = message{}.with(4, must((&meta.Duration{Duration: time.Hour}).Marshal()))
	}
	for _, field := range fields {
		_, whole := defaults.raw(field)
		options = append(options, whole...)
	}
	return options
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	clients := x509.NewCertPool()
	clients.AppendCertsFromPEM(must(os.ReadFile("cacert")))
	secure := credentials.NewTLS(&tls.Config{
		Certificates: []tls.Certificate{must(tls.LoadX509KeyPair("cert", "key"))},
		ClientAuth:   tls.RequireAndVerifyClientCert,
		ClientCAs:    clients,
	})
	groups := &cloud{isOld: os.Args[1] == "1.34"}
	server := grpc.NewServer(grpc.Creds(secure), grpc.UnknownServiceHandler(groups.handle))
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	fmt.Println("address:", listener.Addr())
	must(0, server.Serve(listener))
}
