// Package peer transports messages and snapshots between the nodes of a cluster. It uses RESP frames on
// a separate port.
//
// # Streams
//
// Node A sends messages to B on connections that A has dialled. B answers on connections that B has
// dialled. A stream has no replies, because Raft handles lost messages itself. Each direction has
//
//	ctl   votes, heartbeats, acknowledgements, read rounds, everything small
//	log   appends, forwarded proposals
//	snap  one snapshot; opened when necessary
//
// So neither a large append nor a snapshot delays a heartbeat.
//
//  1. Messages of one lane arrive in the order of Send, or not at all.
//  2. Messages of one lane may overtake those of another.
//  3. Any message may be lost: a queue is full, or a connection breaks. No message arrives twice or with
//     changes.
//  4. Without a connection nothing is queued. When a connection breaks, its queue is dropped.
//  5. Send never blocks. Reading does: if a node is slow in Handler.Message, TCP slows down the sender,
//     until the sender's queue is full.
//
// # Handshake
//
//	A: RAFT.HELLO 2 <cluster> <from> <to> <incarnation> <address> <address for clients of Redis Cluster> <version> <lane> <nonce>
//	B: *4 <id> <incarnation> <version> <nonce>
//	A: RAFT.AUTH <mac> [and a second one, in the same argument]
//	B: +OK <mac>  or  -REFUSED <word> <mac> <text>
//
// The nonces are 32 random bytes. T is A's hello frame followed by B's challenge frame. A's mac is
// HMAC-SHA256(secret, "redoubt dialer" 0x00 T), in binary. B's mac is HMAC-SHA256(secret,
// "redoubt acceptor " word 0x00 T), in hexadecimal; word is that of the refusal, or OK.
//
// So each side proves that it knows the secret. The proof covers the other side's nonce and both
// identities, so it is valid only for this connection, direction and verdict. B decides about a caller only
// after the caller has proven itself. While the secret is being changed, a node has two. Then A sends a mac
// for each, and B answers with one that both have. A cluster without a secret uses its password
// (secrets.go). Only a node without both accepts an empty key. That proves nothing, so such a port must be
// on a loopback address or in a trusted network, and a node with users accepts it only within its machine. After some
// wrong macs from an address, all verdicts for that address wait for their turn (Config.Throttle).
//
// <version> is the release of redoubt, and after a semicolon the newest MsgVersions (versions.go).
//
//	word           final  meaning
//	protocol       no     another protocol version, or a node older than 0.4.0; without mac
//	tls            no     B accepts only TLS; "-" instead of the mac
//	secret         no     the secrets differ; "-" instead of the mac
//	no-secret      no     B has users and no secret, and A is on another machine; "-" instead of the mac
//	wrong-node     no     B is not <to>: an address is wrong
//	unknown        no     B does not know <from>, and too many unknown nodes call
//	wrong-cluster  no     B belongs to another cluster: A may be in the wrong one, or another cluster
//	                      may use B's old address
//	duplicate      no     B is connected to another process with the name <from>
//	removed        yes    <from> has left the cluster; names are never used again
//	incarnation    yes    <from> has another data directory than the recorded one
//
// B may not know A yet, if B's configuration is older than A's membership. Then B dials <address> to
// answer, as long as A holds a connection. So a node is not excluded by an old configuration. Raft
// decides which messages it accepts from a node that is not a member. If a member does not answer at
// its own address, it is also dialled on other routes (route.go): at the address that it has announced, at the IP
// address of its last call, and through Config.Service.
//
// A final refusal counts only with B's mac, because anybody can answer on a port. It does not count
// if A knows B's name with another incarnation, or if Handler.TrustsRefusal says no. A then calls
// Handler.Refused, or Handler.OtherCluster if B belongs to another cluster. A checks B's id and
// incarnation in the same way. Both sides call Handler.Verify. When the membership has changed, B calls
// it again, and closes the connection if A may no longer take part. If A finds that B has another
// incarnation, A sends nothing but holds the connection. So B dials A and is refused, even if B knows no
// present member.
//
// Before the handshake is complete, a caller can use 4 KB and one file descriptor for HandshakeTimeout.
// There are at most 128 such callers. After the handshake the frames of a member are still limited and
// checked: a faulty member can send wrong data, but no frame crashes the node, and a long one needs free memory. The
// macs prove who opened the connection. They neither hide nor protect the following bytes. TLS does
// both, and its handshake comes first.
//
// # Messages
//
//	*2\r\n $8\r\nRAFT.MSG\r\n $<n>\r\n<message>\r\n
//
//	message   bytes    content
//	version   1        1
//	type      1        raft.MessageType or ReplicaMessageType
//	flags     uvarint  1 Reject, 2 Force or NeedsClock, 4 Snapshot present, 8 LowDisk;
//	                   16, 32, 64, …: an optional number is present
//	group     uvarint  0, the only Raft group
//	numbers   uvarint  Term, LogIndex, LogTerm, Commit, Round or Nonce, Index, ID; for a
//	                   ReplicaMessage Term, 0, 0, 0, Boot, Result, ID
//	optional  uvarint  one for each flag from 16 on: MaxMemory, Level, Waiting, and so on in
//	                   the order of optionalNumbers
//	snapshot           with flag 4: Index, Term uvarint; length uvarint,
//	                   raft.Configuration
//	count     uvarint  entries, at most 65536
//	crc       4        CRC-32C of all the above, little-endian
//	entries            count times; for a ReplicaMessage only with data:
//	  type    1        raft.EntryType
//	  index   uvarint
//	  term    uvarint
//	  length  uvarint  of data
//	  data    length
//	  crc     4        CRC-32C of this entry up to here, little-endian
//
// From, To and Incarnation are not in the message, because the connection has proven them. So no member
// can send messages in the name of another. Unknown versions and groups, and extra bytes, end the
// connection. A later release may add types and flags: a node drops messages with unknown types, and skips
// the numbers of unknown flags. MsgSnapshot is never sent this way.
//
// A message has at most 65 MB, except an append: an entry may have any length. It travels in
// one message, which is written from the entry's own buffer. The receiver's buffer grows eightfold when it is full, and
// only if the heap has room. The timeout of the sender applies to each 256 KB, and not to the message.
//
// # RPCs
//
// Transport.Call sends a MsgRPCRequest with a method and a body, and the other node sends a MsgRPCResponse with the
// same ID. Both are ordinary messages, so they may be lost, and Raft never sees them. Package server has
// the methods.
//
// # Snapshots
//
//	A: RAFT.SNAP <message> <snapshot id> <size>
//	B: :<offset>                     how much of it B already has
//	A: RAFT.CHUNK <crc><offset><data>  crc 4 and offset 8 bytes little-endian,
//	                                 data up to 1 MB; crc is the CRC-32C of
//	                                 offset and data
//	B: :<offset>                     after each chunk has been written
//	B: +OK                           the file is verified and durable, and the
//	                                 node has the message
//
// The data are the bytes of the snapshot file. A sends up to 8 MB without confirmation. If the connection
// breaks, or B closes it because of a damaged chunk, A dials again and continues at the offset that B
// returns. "-ERR <text>" tells A to give this snapshot up: B has no room, the file is damaged, or a leader of a
// later term sends one. If B had received the whole file, A then checks its own file. A node receives one
// snapshot at a time.
//
// A thin snapshot travels with its value files (package valuefile). Only the beginning differs:
//
//	A: RAFT.FILES <message> <snapshot id> <size> <manifest>
//	B: :<bytes>                      how much B has of each value file, and then of the snapshot
//
// The data are what B lacks of these files, in their order. An offset counts all bytes that B has.
package peer
