package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"redoubt/replica/valuefile"
	"redoubt/resp"
)

// Nodes is the Source of a real cluster. It uses one node until that node fails.
type Nodes struct {
	resp.Servers
	client *resp.Client // nil: none is connected
	next   int          // index in Addrs of the node to ask next
}

var errOldNode = errors.New("the node is older than redoubt 0.4.0: back it up with its own release, or with 0.4.0")

// Close closes the connection. The next call opens a new one.
func (s *Nodes) Close() {
	if s.client != nil {
		_ = s.client.Close()
		s.client = nil
	}
}

// ask calls try with one node after the other until one succeeds. Otherwise it returns all errors.
func (s *Nodes) ask(ctx context.Context, try func(*resp.Client) error) error {
	var errs []error
	for range s.Addrs {
		if err := ctx.Err(); err != nil {
			return err
		}
		err := s.askOne(ctx, try)
		if err == nil {
			return nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", s.Addrs[s.next], err))
		s.Close()
		s.next = (s.next + 1) % len(s.Addrs)
	}
	return errors.Join(errs...)
}

func (s *Nodes) askOne(ctx context.Context, try func(*resp.Client) error) (err error) {
	if s.client == nil {
		if s.client, err = resp.Login(s.Addrs[s.next], s.Credentials, s.Timeout); err != nil {
			return err
		}
	}
	client := s.client
	defer context.AfterFunc(ctx, func() { _ = client.Close() })()
	if err = try(client); errors.Is(err, resp.ErrorReply(resp.ErrSyntax)) {
		return errOldNode
	}
	return err
}

// State implements Source.
func (s *Nodes) State(ctx context.Context, stored []valuefile.FileID) (*StateStream, error) {
	request := []string{"FILES", alive}
	for _, id := range stored {
		request = append(request, id.String())
	}
	return s.askState(ctx, request...)
}

// LocalState returns the state that a node has itself, even if it differs from that of the others.
func (s *Nodes) LocalState(ctx context.Context) (*StateStream, error) {
	return s.askState(ctx, "STATE", "LOCAL")
}

// A node closes a client that reads nothing for some time, and a backup reads nothing while its place is busy. So it
// announces signs of life with this word, and sends them at this interval.
const (
	alive      = "ALIVE"
	aliveEvery = time.Second
)

func (s *Nodes) askState(ctx context.Context, request ...string) (out *StateStream, err error) {
	err = s.ask(ctx, func(client *resp.Client) (err error) {
		out, err = beginState(client, request...)
		if err != nil {
			return err
		}
		file, err := client.ReceiveFile()
		if err != nil {
			return err
		}
		if slices.Contains(request, alive) {
			client.KeepAlive(aliveEvery)
		}
		stop := context.AfterFunc(ctx, func() { _ = client.Close() })
		out.ReadCloser = stateFile{file, func() error { stop(); return client.Close() }}
		return nil
	})
	s.client = nil // the state stream owns it now, and closes it
	return out, err
}

// beginState sends a request, and reads the lines before the file.
func beginState(client *resp.Client, request ...string) (*StateStream, error) {
	client.Send(append([]string{"REDOUBT", "BACKUP"}, request...)...)
	if err := client.Flush(); err != nil {
		return nil, err
	}
	out, ids := &StateStream{}, []string(nil)
	for {
		line, err := client.ReceiveLine()
		if err != nil {
			return nil, err
		}
		if id, ok := strings.CutPrefix(line, "+FILE "); ok {
			ids = append(ids, id)
			continue
		}
		if _, err := fmt.Sscanf(line, "+FILES %s %d", &out.History, &out.Bytes); err == nil {
			out.State.IsThin = true
			continue
		}
		_, err = fmt.Sscanf(line, "+STATE %s %d %d %d %x",
			&out.Cluster, &out.Databases, &out.State.Index, &out.State.Ms, &out.State.Hash)
		if err != nil {
			return nil, fmt.Errorf("%.100q is not a reply to REDOUBT BACKUP %s", line, request[0])
		}
		out.Values, err = valuefile.ParseManifest(strings.Join(ids, " "))
		return out, err
	}
}

// stateFile is a state that closes its connection.
type stateFile struct {
	io.Reader
	close func() error
}

func (f stateFile) Close() error { return f.close() }

// After implements Source. Nodes cut their logs at different times. There is a gap only if
// no node has the entry.
func (s *Nodes) After(ctx context.Context, index uint64) (page *Page, err error) {
	isCut, isShort := false, false
	err = s.ask(ctx, func(client *resp.Client) (err error) {
		page, err = askPage(client, fmt.Sprint(index), "EFFECTS")
		if err != nil {
			isCut = isCut || strings.HasPrefix(err.Error(), "GAP ")
			isShort = isShort || strings.HasPrefix(err.Error(), resp.LogEndsBeforePrefix)
			return err
		}
		history, err := client.Call("REDOUBT", "BACKUP", "HISTORY")
		page.History = history.Str
		return err
	})
	switch {
	case err != nil && isCut:
		return nil, fmt.Errorf("%w: %w", ErrGap, err)
	case err != nil && isShort:
		return nil, fmt.Errorf("%w: %w", ErrNotReached, err)
	}
	return page, err
}

// askPage reads the reply in pieces, because it may have any length, and the link may be slow. The timeout begins anew
// with each piece.
func askPage(client *resp.Client, request ...string) (*Page, error) {
	client.Send(append([]string{"REDOUBT", "BACKUP", "AFTER"}, request...)...)
	if err := client.Flush(); err != nil {
		return nil, err
	}
	var lines []string
	for len(lines) < 3 {
		line, err := client.ReceiveLine()
		if err != nil {
			return nil, err
		}
		if len(lines) == 0 && line != "*3" {
			return nil, fmt.Errorf("%.100q is not a reply to REDOUBT BACKUP AFTER", line)
		}
		if line[0] != '$' { // the length of the id
			lines = append(lines, strings.TrimLeft(line, "+:"))
		}
	}
	newest, err := strconv.ParseUint(lines[2], 10, 64)
	if err != nil {
		return nil, fmt.Errorf("the reply to REDOUBT BACKUP AFTER: %w", err)
	}
	file, err := client.ReceiveFile()
	if err != nil {
		return nil, err
	}
	pack, err := io.ReadAll(file)
	if err == nil {
		_, err = io.CopyN(io.Discard, client.Raw(), int64(len("\r\n")))
	}
	return &Page{Cluster: lines[1], Newest: newest, Pack: pack}, err
}

// Done implements Source.
func (s *Nodes) Done(ctx context.Context) error {
	return s.ask(ctx, func(client *resp.Client) error {
		_, err := client.Call("REDOUBT", "BACKUP", "DONE")
		return err
	})
}
