// Package cluster runs a cluster of real redoubt processes on this machine, for demonstrations and for
// tests that cause faults.
//
//	c, err := cluster.New(cluster.Config{Program: path, Nodes: 3, Links: true})
//	defer c.Close()
//	err = c.Start(ctx)              // starts all nodes and waits until they are ready
//	leader, err := c.AwaitLeader(ctx)
//	leader.Kill()                   // sends SIGKILL and waits until the process has ended
//	err = leader.Start()            // starts the same node with its data
//	err = leader.AwaitReady(ctx)
//	c.Link("n1", "n2").Set(cluster.LinkState{Stalled: true})
//	c.Heal()
//	n, err := c.Add()               // a new node, which joins when it is started
//	err = c.Forget(leader)          // a node that was removed with REDOUBT MEMBER REMOVE
//
// # Files and ports
//
// All files are in one directory. DIR/n1 has the data of node n1, and DIR/n1.log its output since the
// first start. Without Config.Dir it is a temporary directory, which Close removes unless KeepDir was
// called.
//
// With Config.Port P, node i uses port P+i-1 for clients. Its HTTP port is 1000 higher, its port for
// other nodes 10000 higher, and with Links the port of its proxy 20000 higher. All these ports must be
// free. DIR/port contains P, and the cluster can be started again from the same directory with the
// same port.
//
// Without Config.Port, free ports are chosen. They are below the range that the system uses for
// outgoing connections, because otherwise such a port could be taken when its node restarts.
//
// # Processes
//
// Each node runs `Program serve` (or Config.Command) with the flags that make it a member, then
// Config.Args, then Node.Args. Processes have their own process groups, so Ctrl-C in a terminal
// reaches only the parent. Close kills them. On Linux the kernel kills them if the parent dies.
// Supervise restarts nodes that end. Node.Exec runs another server in the same way, such as Redis.
//
// Only one goroutine at a time may use a Node, except for Running, Status and the addresses. The same
// is true for Cluster.Nodes, which Add and Forget change.
//
// # Members
//
// Add and Forget only manage processes. The nodes themselves decide who is a member. An added node
// starts with --join instead of --cluster. Names are never used again. Forget releases the ports, the
// namespace and the data of a node, but keeps its log. After the members have changed, New can no
// longer start the cluster again from its directory.
//
// # Links
//
// With Links, each node announces the address of a proxy instead of its own. So the --cluster list is
// the same on all nodes, as redoubt requires, and the proxy forwards to --peer-addr. The first frame
// of a connection between nodes, RAFT.HELLO, names the caller. So one proxy per node is enough for all
// links to that node. Apart from that, the proxy reads only the borders of frames. It needs no root
// privileges.
//
// Link(a, b) carries everything that flows from a to b, no matter who opened the connection:
//
//	Cut      connections that a has opened are broken, and new ones are refused. b can still
//	         send messages to a on connections that b has opened.
//	Stalled  nothing arrives, but connections remain open. All data that was sent arrives
//	         later, after the link is healed.
//	Delay    everything arrives later by this time, in order.
//	Loss     this share of the messages is dropped. Handshakes and snapshots are never
//	         dropped, because the nodes do not repeat them.
//
// TCP hides reordered and duplicated packets, so a proxy cannot produce them. The simulator, package
// sim, can reorder and duplicate messages.
//
// # Machines
//
// With Machine, each node has its own memory cgroup, and DIR/n1 is an ext4 volume with a limited speed.
// Its image is DIR/n1.ext4. Node.CutPower is then a real power cut for the file system. After a SIGKILL
// of the parent the volumes remain; `losetup` lists them.
//
// # Namespaces
//
// With Namespaces, each node has its own network namespace and address, and the nodes connect to each
// other directly. A bridge joins the namespaces and this process. A link is a packet filter at the
// receiver, so the faults affect the real TCP of the kernel:
//
//	Stalled  packets from a to b are dropped. Packets from b still arrive at a, but b gets no
//	         acknowledgements. Both sides retransmit until they give up.
//	Cut      b replies to packets from a with a reset. This also affects connections that b
//	         has opened.
//	Loss     this share of the packets is dropped.
//	Delay    is not supported and returns an error.
//
// Close removes the namespaces and the bridge. After a SIGKILL of the parent they remain. `ip netns
// list` and `ip link` show them with names that begin with "redoubt".
package cluster
