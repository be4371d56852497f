package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"redoubt/resp"
)

// Nodes is the Source of a real cluster. It uses one node until that node fails.
type Nodes struct {
	resp.Servers
	client *resp.Client // nil: none is connected
	next   int          // index in Addrs of the node to ask next
}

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
	return try(client)
}

// State implements Source.
func (s *Nodes) State(ctx context.Context) (*StateStream, error) {
	return s.askState(ctx)
}

// LocalState returns the state that a node has itself, even if it differs from that of the others.
func (s *Nodes) LocalState(ctx context.Context) (*StateStream, error) {
	return s.askState(ctx, "LOCAL")
}

func (s *Nodes) askState(ctx context.Context, options ...string) (*StateStream, error) {
	out := &StateStream{}
	err := s.ask(ctx, func(client *resp.Client) error {
		head, err := client.Call(append([]string{"REDOUBT", "BACKUP", "STATE"}, options...)...)
		if err != nil {
			return err
		}
		_, err = fmt.Sscanf(head.Str, "STATE %s %d %d %d %x",
			&out.Cluster, &out.Databases, &out.State.Index, &out.State.Ms, &out.State.Hash)
		if err != nil {
			return fmt.Errorf("%.100q is not a reply to REDOUBT BACKUP STATE", head.Str)
		}
		file, err := client.ReceiveFile()
		if err != nil {
			return err
		}
		stop := context.AfterFunc(ctx, func() { _ = client.Close() })
		out.ReadCloser = stateFile{file, func() error { stop(); return client.Close() }}
		return nil
	})
	s.client = nil // the state stream owns it now, and closes it
	return out, err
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
	err = s.ask(ctx, func(client *resp.Client) error {
		v, err := client.Call("REDOUBT", "BACKUP", "AFTER", fmt.Sprint(index))
		if err != nil {
			isCut = isCut || strings.HasPrefix(err.Error(), "GAP ")
			isShort = isShort || strings.HasPrefix(err.Error(), resp.LogEndsBeforePrefix)
			return err
		}
		if len(v.Array) != 3 {
			return fmt.Errorf("%.100q is not a reply to REDOUBT BACKUP AFTER", v)
		}
		page = &Page{Cluster: v.Array[0].Str, Newest: uint64(v.Array[1].Int), Pack: []byte(v.Array[2].Str)}
		page.History, err = historyOfNode(client)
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

// historyOfNode returns the history id, or "" if the node is too old for the question.
func historyOfNode(client *resp.Client) (string, error) {
	v, err := client.Call("REDOUBT", "BACKUP", "HISTORY")
	if err != nil && err.Error() == resp.ErrSyntax {
		return "", nil
	}
	return v.Str, err
}

// Done implements Source.
func (s *Nodes) Done(ctx context.Context) error {
	return s.ask(ctx, func(client *resp.Client) error {
		_, err := client.Call("REDOUBT", "BACKUP", "DONE")
		return err
	})
}
