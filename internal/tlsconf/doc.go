// Package tlsconf provides TLS: a listener, a dialer, and certificates that are read again when their
// files change.
//
// A side proves its identity with a certificate of an authority that the other side trusts. If the
// settings name the authority, any name in the certificate is accepted, as with redis-cli, because nodes
// have many addresses. If they do not, the authorities of the system are used, and the certificate must
// match the dialled address. The purpose in a certificate is not checked, because a node uses the same
// one for both directions.
//
// A port can accept plain text as well as TLS, and a dialer can use plain text if the server has no TLS. This
// is only for the time in which a running cluster moves to TLS. During that time, an attacker in the
// network can make both sides use plain text.
//
// Only [Conn.Handshake] and the first Read, which calls it, wait for a client. The caller sets the
// deadline.
package tlsconf
