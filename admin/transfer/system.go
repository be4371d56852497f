package transfer

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"redoubt/resp"
)

// System is the World of a real process. Its temporary files are in the directory TMPDIR.
type System struct{}

// Now implements World.
func (System) Now() time.Time { return time.Now() }

// Sleep implements World.
func (System) Sleep(d time.Duration) { time.Sleep(d) }

// NewID implements World.
func (System) NewID() string { return strings.ToLower(rand.Text()[:12]) }

// TempFile implements World.
func (System) TempFile() (File, error) {
	f, err := os.CreateTemp("", "redoubt-transfer-")
	if err != nil {
		return nil, err
	}
	return f, os.Remove(f.Name())
}

// LoadPath is Load for a file, or LoadParts for a manifest or its directory.
func LoadPath(ctx context.Context, o Options, path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	if info, err := file.Stat(); err == nil && info.IsDir() {
		dir := os.DirFS(path)
		manifests, _ := fs.Glob(dir, "*"+manifestSuffix) // the pattern is valid
		if len(manifests) != 1 {
			return refuse("%s has %d manifests: name an RDB file, an AOF, or its manifest", path, len(manifests))
		}
		return LoadParts(ctx, o, dir, manifests[0])
	}
	name := filepath.Base(path)
	if strings.HasSuffix(name, manifestSuffix) {
		return LoadParts(ctx, o, os.DirFS(filepath.Dir(path)), name)
	}
	if strings.Contains(name, ".base.") || strings.Contains(name, ".incr.") {
		o.Output.Say(name + " seems to be only a part of an AOF. To import all parts, name their directory")
	}
	return Load(ctx, o, file)
}

// ExportFile is like Export. The file appears at path only when it is complete and on the disk.
func ExportFile(ctx context.Context, o Options, path string) error {
	if old, err := os.Lstat(path); err == nil && !old.Mode().IsRegular() {
		return refuse(
			"%s is not a regular file, and the export would replace it: name a file, or use --to - for standard output",
			path)
	}
	file, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".part-")
	if err != nil {
		return err
	}
	if err = Export(ctx, o, file); err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err == nil {
		err = os.Rename(file.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(file.Name()))
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// graceTime is how long connections stay open after the end of the context, so that a transfer can
// end a pause and write its mark.
const graceTime = 2 * time.Second

// dialTime limits the time to connect. A server with the other kind of port may never answer.
const dialTime = 5 * time.Second

// NewServer returns a Server that is reached over TCP. Its connections end shortly after ctx.
func NewServer(ctx context.Context, s resp.Servers) Server {
	closing, closeAll := context.WithCancel(context.Background())
	context.AfterFunc(ctx, func() { time.AfterFunc(graceTime, closeAll) })
	hasAnswered := false
	return Server{Addrs: s.Addrs, Timeout: s.Timeout, Dial: func(addr string) (Conn, error) {
		c, err := resp.Login(addr, s.Credentials, min(s.Timeout, dialTime))
		if err == nil && !hasAnswered {
			if _, err = c.Do("PING"); err != nil {
				_ = c.Close()
			}
		}
		if err != nil {
			return nil, explain(err, addr, s.Credentials[0].TLS != nil, hasAnswered)
		}
		hasAnswered = true
		return &socket{c, context.AfterFunc(closing, func() { _ = c.Close() })}, nil
	}}
}

// socket is a connection that a context can close.
type socket struct {
	*resp.Client
	stop func() bool
}

func (s *socket) Close() error {
	s.stop()
	return s.Client.Close()
}

// explain turns errors that can never pass into refusals.
func explain(err error, addr string, usesTLS, hasAnswered bool) error {
	var op *net.OpError
	switch isOp := errors.As(err, &op); {
	case hasAnswered || resp.ErrorCode(err) != "" || isOp && op.Op == "dial":
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return refuse("%v. Name the authority of the server with cacert", err)
	case errors.As(err, new(x509.HostnameError)), errors.As(err, new(x509.CertificateInvalidError)):
		return refuse("%v. Use a name that the certificate has, or renew it", err)
	case isOp && op.Op == "remote error":
		return refuse("%v. The server wants a certificate of its own authority: name one with cert and key", err)
	case usesTLS && speaksPlainText(addr) && !speaksTLS(addr):
		return refuse("this port does not use TLS: use redis:// in a URL, and no --tls for --addr")
	case !usesTLS && speaksTLS(addr):
		return refuse("this port uses TLS: use rediss:// in a URL, and --tls for --addr")
	}
	return err
}

func speaksPlainText(addr string) bool {
	c, err := resp.Dial(addr, time.Second)
	if err != nil {
		return false
	}
	defer c.Close()
	_, err = c.Do("PING")
	return err == nil
}

// speaksTLS sends nothing after the handshake, so it need not know who answers.
func speaksTLS(addr string) bool {
	c, err := tls.DialWithDialer(&net.Dialer{Timeout: time.Second}, "tcp", addr, &tls.Config{InsecureSkipVerify: true})
	if err == nil {
		_ = c.Close()
	}
	var op *net.OpError
	return err == nil || errors.As(err, &op) && op.Op == "remote error"
}
