package compare

import (
	"context"
	"fmt"
)

// againstBeanstalkd measures the throughput of the first system on its beanstalk-port, and of beanstalkd. It leaves out the other
// systems, because older versions of Disqo have no such port.
func (m *runner) againstBeanstalkd(ctx context.Context) (*Setup, error) {
	disqo := m.o.Systems[0]
	if disqo.kind.program != "disqo" || disqo.addr != nil || m.o.Nodes > 1 {
		return nil, fmt.Errorf("compare: the part beanstalk starts one node from a binary of disqo, not %d of %s", m.o.Nodes, disqo.Name)
	}
	disqo.kind = kinds["disqo-beanstalk"]
	beanstalkd, err := parseSystem("beanstalkd")
	if err != nil {
		return nil, err
	}
	fixed := *m
	fixed.o.Systems = []System{disqo, beanstalkd}
	setup := &Setup{Nodes: 1, Policy: m.o.Policy, Systems: names(fixed.o.Systems)}
	setup.Throughput, err = fixed.throughput(ctx)
	return setup, err
}
