package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"redoubt/backup"
	"redoubt/resp"
)

// backupSource reads a backup from the nodes of --addr. It uses one node until that node fails.
type backupSource struct {
	*remote
	client *resp.Client // nil: none is connected
	next   int          // index in addrs of the node to ask next
}

func (s *backupSource) close() {
	if s.client != nil {
		_ = s.client.Close()
		s.client = nil
	}
}

// ask calls try with one node after the other until one succeeds. Otherwise it returns all errors.
func (s *backupSource) ask(ctx context.Context, try func(*resp.Client) error) error {
	var errs []error
	for range s.addrs() {
		if err := ctx.Err(); err != nil {
			return err
		}
		err := s.askOne(ctx, try)
		if err == nil {
			return nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", s.addrs()[s.next], err))
		s.close()
		s.next = (s.next + 1) % len(s.addrs())
	}
	return errors.Join(errs...)
}

func (s *backupSource) askOne(ctx context.Context, try func(*resp.Client) error) (err error) {
	if s.client == nil {
		if s.client, err = resp.Login(s.addrs()[s.next], s.credentials(), s.timeout); err != nil {
			return err
		}
	}
	client := s.client
	defer context.AfterFunc(ctx, func() { _ = client.Close() })()
	return try(client)
}

// State implements backup.Source.
func (s *backupSource) State(ctx context.Context) (*backup.StateStream, error) {
	return s.askState(ctx)
}

func (s *backupSource) askState(ctx context.Context, options ...string) (*backup.StateStream, error) {
	out := &backup.StateStream{}
	err := s.ask(ctx, func(client *resp.Client) error {
		head, err := client.Do(append([]string{"REDOUBT", "BACKUP", "STATE"}, options...)...)
		if err = cmp.Or(err, head.Err()); err != nil {
			return err
		}
		if _, err := fmt.Sscanf(head.Str, "STATE %s %d %d %d %x", &out.Cluster, &out.Databases, &out.State.Index, &out.State.Ms, &out.State.Hash); err != nil {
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

// After implements backup.Source. Nodes cut their logs at different times. There is a gap only if
// no node has the entry.
func (s *backupSource) After(ctx context.Context, index uint64) (page *backup.Page, err error) {
	isCut, isShort := false, false
	err = s.ask(ctx, func(client *resp.Client) error {
		v, err := client.Do("REDOUBT", "BACKUP", "AFTER", fmt.Sprint(index))
		if err = cmp.Or(err, v.Err()); err != nil {
			isCut = isCut || strings.HasPrefix(err.Error(), "GAP ")
			isShort = isShort || strings.HasPrefix(err.Error(), resp.LogEndsBeforePrefix)
			return err
		}
		if len(v.Array) != 3 {
			return fmt.Errorf("%.100q is not a reply to REDOUBT BACKUP AFTER", v)
		}
		page = &backup.Page{Cluster: v.Array[0].Str, Newest: uint64(v.Array[1].Int), Pack: []byte(v.Array[2].Str)}
		page.History, err = historyOfNode(client)
		return err
	})
	switch {
	case err != nil && isCut:
		return nil, fmt.Errorf("%w: %w", backup.ErrGap, err)
	case err != nil && isShort:
		return nil, fmt.Errorf("%w: %w", backup.ErrNotReached, err)
	}
	return page, err
}

// historyOfNode returns the history id, or "" if the node is too old for the question.
func historyOfNode(client *resp.Client) (string, error) {
	v, err := client.Do("REDOUBT", "BACKUP", "HISTORY")
	if err = cmp.Or(err, v.Err()); err != nil && err.Error() == resp.ErrSyntax {
		return "", nil
	}
	return v.Str, err
}

// Done implements backup.Source.
func (s *backupSource) Done(ctx context.Context) error {
	return s.ask(ctx, func(client *resp.Client) error {
		v, err := client.Do("REDOUBT", "BACKUP", "DONE")
		return cmp.Or(err, v.Err())
	})
}
