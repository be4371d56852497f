package main

import (
	"os"
	"sync"
)

// logFile opens its path again after a log rotation. As with Redis, logrotate needs to send no signal. Otherwise the
// node would write into a deleted file, which would still take disk space.
type logFile struct {
	path string

	mu   sync.Mutex
	file *os.File
}

func openLogFile(path string) (*logFile, error) {
	file, err := openToAppend(path)
	return &logFile{path: path, file: file}, err
}

func openToAppend(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
}

func (l *logFile) Write(p []byte) (int, error) { return l.current().Write(p) }

// current returns the old file if it cannot open the new one. The node may have given up the rights of root.
func (l *logFile) current() *os.File {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.hasItsName() {
		return l.file
	}
	if file, err := openToAppend(l.path); err == nil {
		l.file.Close()
		l.file = file
	}
	return l.file
}

func (l *logFile) hasItsName() bool {
	named, namedErr := os.Stat(l.path)
	open, openErr := l.file.Stat()
	return openErr != nil || namedErr == nil && os.SameFile(named, open) // a closed file stays closed
}

func (l *logFile) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.file.Close()
}
