// Package acl manages the users of a cluster and decides what each of them may do.
//
// [Users] is an immutable value: every change returns new Users. So the state machine, its
// snapshots and the connections can use the same value at the same time.
//
// The rules are those of Redis
// (https://redis.io/docs/latest/operate/oss_and_stack/management/security/acl/). Rules about
// commands are stored as they were entered, except those that later rules replace. This is the
// behaviour of Redis 7.2 and later. Older versions show the same rights in another form.
//
// The rights of a user depend only on the rules and on the [Catalog] of commands, so all nodes
// decide the same. Therefore a new version may add commands, but it
// must never change the categories of a command.
package acl
