package wal

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"strings"
)

const sealPrefix = "redoubt crc32c="

// Seal returns the content of a small file that is readable for humans and has a checksum: the first
// line contains the checksum of the rest, which is JSON.
func Seal(v any) ([]byte, error) {
	body, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return nil, wrap(err)
	}
	body = append(body, '\n')
	return append(fmt.Appendf(nil, "%s%08x\n", sealPrefix, crc32.Checksum(body, castagnoli)), body...), nil
}

// Unseal reads what Seal has made. Path names it in errors, which are *CorruptError.
func Unseal(path string, data []byte, v any) error {
	head, body, _ := strings.Cut(string(data), "\n")
	if !strings.HasPrefix(head, sealPrefix) {
		return corrupt(path, 0, "the first line is not %q and a checksum", sealPrefix)
	}
	if sum := fmt.Sprintf("%08x", crc32.Checksum([]byte(body), castagnoli)); head[len(sealPrefix):] != sum {
		return corrupt(path, int64(len(sealPrefix)), "checksum failed")
	}
	if err := json.Unmarshal([]byte(body), v); err != nil {
		return corrupt(path, int64(len(head)+1), "%v", err)
	}
	return nil
}

// load reads a sealed file of d into v. It returns false if there is no such file.
func (d Dir) load(name string, v any) (exists bool, err error) {
	data, err := readFile(d.FS, d.path(name))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, wrap(err)
	}
	return true, Unseal(d.path(name), data, v)
}

// store replaces a sealed file of d durably.
func (d Dir) store(name string, v any) error {
	data, err := Seal(v)
	if err != nil {
		return err
	}
	return writeFile(d.FS, d.path(name), data)
}

// LoadLastStart reads what SaveLastStart has saved into v. Without such a file, v stays unchanged.
func (d Dir) LoadLastStart(v any) error {
	_, err := d.load(lastStartName, v)
	return err
}

// SaveLastStart durably saves what a node must remember of the settings of its start.
func (d Dir) SaveLastStart(v any) error { return wrap(d.store(lastStartName, v)) }

// LoadRedisRecord reads what SaveRedisRecord has saved into v. Without such a file, v stays unchanged.
func (d Dir) LoadRedisRecord(v any) error {
	_, err := d.load(redisRecordName, v)
	return err
}

// SaveRedisRecord durably saves what a node knows about the files of Redis in its directory.
func (d Dir) SaveRedisRecord(v any) error { return wrap(d.store(redisRecordName, v)) }

// LoadValueHashes reads what SaveValueHashes has saved into v. Without such a file, v stays unchanged.
func (d Dir) LoadValueHashes(v any) error {
	_, err := d.load(valueHashesName, v)
	return err
}

// SaveValueHashes durably saves the hashes of the value files.
func (d Dir) SaveValueHashes(v any) error { return wrap(d.store(valueHashesName, v)) }

// LoadAccesses passes what SaveAccesses has saved to read, if there is something.
func (d Dir) LoadAccesses(read func(io.Reader) error) error {
	file, err := d.FS.OpenFile(d.path(accessesName), os.O_RDONLY, 0)
	if err != nil {
		return wrap(ignoreMissing(err))
	}
	defer file.Close()
	return wrap(read(file))
}

// SaveAccesses saves the hints for LRU and LFU. With nil it removes them.
func (d Dir) SaveAccesses(write func(io.Writer) error) error {
	if write == nil {
		return wrap(ignoreMissing(d.FS.Remove(d.path(accessesName))))
	}
	return wrap(writeFileWith(d.FS, d.path(accessesName), write))
}
