package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"redoubt/wal"
)

const (
	aboutName     = "BACKUP"
	formatVersion = 1 // it is only read
	// effectsVersion allows entries of effects. redoubt 0.3.0 would skip them, and restore old data without a warning.
	effectsVersion = 2
)

// about is the content of the file BACKUP. A backup is complete without it.
type about struct {
	Version   int
	Cluster   string // id
	Databases int
	History   string `json:",omitempty"` // id; the preview has not stored it
}

// open lists the files of a place and checks its states. known has the heads that were read before, and gets the new
// ones. about is empty if its file is missing or damaged.
func open(ctx context.Context, p Place, known heads) (a about, files *Catalogue, err error) {
	sizes, err := p.List(ctx)
	if err != nil {
		return a, nil, err
	}
	files = newCatalogue(sizes)
	if _, isListed := sizes[aboutName]; isListed {
		if a, err = readAbout(ctx, p); isDamage(err) {
			files.broken.damage = append(files.broken.damage, err)
		} else if err != nil {
			return a, nil, err
		}
	}
	return a, files, files.checkStates(ctx, p, known)
}

func readAbout(ctx context.Context, p Place) (a about, err error) {
	text, err := readAll(ctx, p, aboutName, 0)
	if err != nil {
		return a, err
	}
	if err := wal.Unseal(aboutName, text, &a); err != nil {
		return about{}, fmt.Errorf("%w; a restore does not need this file, and the next backup writes it again", err)
	}
	if a.Version != formatVersion && a.Version != effectsVersion {
		return a, fmt.Errorf("%w: %s has a backup of format version %d, this version reads %d",
			wal.ErrNewer, p, a.Version, effectsVersion)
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

func readAll(ctx context.Context, p Place, name string, expectedBytes int64) ([]byte, error) {
	r, err := p.Get(ctx, name)
	if err != nil {
		return nil, err
	}
	data := bytes.NewBuffer(make([]byte, 0, expectedBytes+bytes.MinRead)) // a growing buffer needs much more memory
	_, err = data.ReadFrom(r)
	return data.Bytes(), errors.Join(err, r.Close())
}
