//lint:file-ignore ST1005 The errors have the form of those of redis-cli.

package client

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"redoubt/resp"
)

// listKeys is --scan.
func (s *session) listKeys() error {
	return s.scanKeys(func(keys []resp.Value) error {
		var lines strings.Builder
		for _, key := range keys {
			if s.format == formatTerminal {
				key.Str = quote(key.Str)
			}
			lines.WriteString(key.Str + "\n")
		}
		return s.print(lines.String())
	})
}

// scanKeys calls visit with the keys of each SCAN.
func (s *session) scanKeys(visit func(keys []resp.Value) error) error {
	for cursor := "0"; ; time.Sleep(s.interval) {
		reply, err := s.call("SCAN", cursor, "MATCH", s.pattern, "COUNT", strconv.Itoa(s.count))
		if isReply(err) {
			return fmt.Errorf("SCAN error: %w", err)
		}
		if err != nil {
			return err
		}
		if len(reply.Array) != 2 {
			return errors.New("SCAN error: the reply is not a cursor and keys")
		}
		cursor = reply.Array[0].Str
		if err := visit(reply.Array[1].Array); err != nil || cursor == "0" {
			return err
		}
	}
}

// sendPipeline is --pipe. It does not parse its input, so the reply to a final ECHO shows where the replies end.
func (s *session) sendPipeline() error {
	conn, marker, sent := s.conn, rand.Text(), make(chan error, 1)
	go func() {
		_, err := io.Copy(conn, s.Stdin)
		if err == nil {
			_, err = conn.Write(resp.AppendCommand([]byte("\r\n"), "ECHO", marker))
		}
		sent <- err
	}()
	replies, failures, err := s.countReplies(marker, sent)
	fmt.Fprintf(s.Stdout, "errors: %d, replies: %d\n", failures, replies)
	if err == nil && failures > 0 {
		return errReported
	}
	return err
}

// countReplies reads until the reply marker. sent tells when the input has ended.
func (s *session) countReplies(marker string, sent <-chan error) (replies, failures int, err error) {
	for complete := false; !complete || sent != nil; {
		var timeout <-chan time.Time
		if sent == nil && s.pipeTimeout > 0 {
			timeout = time.After(s.pipeTimeout)
		}
		select {
		case err := <-sent:
			if err != nil {
				return replies, failures, fmt.Errorf("Error: %s", reason(err))
			}
			sent = nil
			fmt.Fprintln(s.Stdout, "All data transferred. Waiting for the last reply...")
		case <-timeout:
			return replies, failures, fmt.Errorf("No replies for %g seconds: exiting.", s.pipeTimeout.Seconds())
		case r := <-s.conn.next():
			v, err := s.take(r)
			if err != nil {
				return replies, failures, err
			}
			if v.Err() != nil {
				s.report(v.Err())
				failures++
			}
			complete = v.Str == marker
			if !complete {
				replies++
			}
		}
	}
	return replies, failures, s.print("Last reply received from server.\n")
}

// saveRDB is --rdb.
func (s *session) saveRDB() error {
	// Both are only wishes: Redis then needs no disk, and keeps no later writes for this client.
	for _, wish := range [][]string{{"REPLCONF", "capa", "eof"}, {"REPLCONF", "rdb-only", "1"}} {
		if _, err := s.call(wish...); err != nil && !isReply(err) {
			return err
		}
	}
	s.conn.send("SYNC")
	file, err := s.conn.reader.ReceiveFile()
	if err != nil {
		return fmt.Errorf("SYNC with master failed: %w", err)
	}
	var size int64
	if s.rdbFile == "-" {
		size, err = io.Copy(s.Stdout, file)
	} else {
		size, err = writeFile(s.rdbFile, file)
	}
	if err != nil {
		return fmt.Errorf("Transfer failed after %d bytes: %w", size, err)
	}
	fmt.Fprintf(s.Stderr, "Transfer finished with success after %d bytes\n", size)
	return nil
}

func writeFile(path string, content io.Reader) (size int64, err error) {
	file, err := os.Create(path)
	if err != nil {
		return 0, err
	}
	size, err = io.Copy(file, content)
	if info, _ := file.Stat(); err == nil && info != nil && info.Mode().IsRegular() {
		err = file.Sync()
	}
	return size, cmp.Or(err, file.Close())
}
