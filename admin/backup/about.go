package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"redoubt/wal"
)

const (
	aboutName     = "BACKUP"
	formatVersion = 1
)

// about is the content of the file BACKUP. A backup is complete without it.
type about struct {
	Version   int
	Cluster   string // id
	Databases int
	History   string `json:",omitempty"` // id; the preview has not stored it
}

// open reads the list of files in a place. about is empty if its file is missing.
func open(ctx context.Context, p Place) (a about, files *Catalogue, err error) {
	names, err := p.List(ctx)
	if err == nil && slices.Contains(names, aboutName) {
		a, err = readAbout(ctx, p)
	}
	return a, newCatalogue(names), err
}

func readAbout(ctx context.Context, p Place) (a about, err error) {
	text, err := readAll(ctx, p, aboutName)
	if err != nil {
		return a, err
	}
	if err := wal.Unseal(aboutName, text, &a); err != nil {
		return a, fmt.Errorf("%w; delete this file: a restore does not need it, and the next backup writes it again",
			err)
	}
	if a.Version != formatVersion {
		return a, fmt.Errorf("%w: %s has a backup of format version %d, this version reads %d",
			wal.ErrNewer, p, a.Version, formatVersion)
	}
	return a, nil
}

func (a about) store(ctx context.Context, p Place) error {
	text, err := wal.Seal(a)
	if err != nil {
		return err
	}
	return p.Put(ctx, aboutName, bytes.NewReader(text))
}

func readAll(ctx context.Context, p Place, name string) ([]byte, error) {
	r, err := p.Get(ctx, name)
	if err != nil {
		return nil, err
	}
	data := bytes.NewBuffer(make([]byte, 0, sizeOf(r)+bytes.MinRead)) // a growing buffer needs much more memory
	_, err = data.ReadFrom(r)
	return data.Bytes(), errors.Join(err, r.Close())
}
