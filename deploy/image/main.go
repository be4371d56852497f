package main

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

func main() {
	if err := run(os.Args[1:], os.Getenv("SOURCE_DATE_EPOCH")); err != nil {
		fmt.Fprintln(os.Stderr, "image:", err)
		os.Exit(1)
	}
}

func run(args []string, epoch string) error {
	seconds, err := strconv.ParseInt(epoch, 10, 64)
	if err != nil || len(args) < 4 {
		return errors.New("usage: SOURCE_DATE_EPOCH=SECONDS image DOCKERFILE DIRECTORY TAG amd64=FILES …")
	}
	dockerfile, dir, tag, platforms := args[0], args[1], args[2], args[3:]
	text, err := os.ReadFile(dockerfile)
	if err != nil {
		return err
	}
	s, err := parseDockerfile(string(text))
	if err != nil {
		return fmt.Errorf("%s: %w", dockerfile, err)
	}
	var index v1.ImageIndex = empty.Index
	for _, platform := range platforms {
		arch, path, _ := strings.Cut(platform, "=")
		image, err := s.image(arch, path, time.Unix(seconds, 0).UTC())
		if err != nil {
			return err
		}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{
			Add: image, Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: "linux", Architecture: arch}},
		})
	}
	out, err := layout.Write(dir, empty.Index)
	if err != nil {
		return err
	}
	return out.AppendIndex(index, layout.WithAnnotations(map[string]string{"org.opencontainers.image.ref.name": tag}))
}

func (s *stage) image(arch, dir string, created time.Time) (v1.Image, error) {
	files, err := s.files(dir, created)
	if err != nil {
		return nil, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(files)), nil }
	layer, err := tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer), tarball.WithCompressedCaching)
	if err != nil {
		return nil, err
	}
	image := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	image, err = mutate.ConfigFile(image, &v1.ConfigFile{
		OS:           "linux",
		Architecture: arch,
		Created:      v1.Time{Time: created},
		Config:       s.config,
		RootFS:       v1.RootFS{Type: "layers"},
	})
	if err != nil {
		return nil, err
	}
	return mutate.Append(image, mutate.Addendum{Layer: layer, History: v1.History{Created: v1.Time{Time: created}}})
}

// files returns a tar file with the trees of the stage, which are in dir.
func (s *stage) files(dir string, created time.Time) ([]byte, error) {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, t := range s.trees {
		files := os.DirFS(filepath.Join(dir, t.name))
		err := fs.WalkDir(files, ".", func(path string, _ fs.DirEntry, err error) error {
			if err != nil || path == "." {
				return err
			}
			return addFile(w, files, tar.Header{Name: path, Uid: t.uid, Gid: t.gid, ModTime: created})
		})
		if err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return out.Bytes(), err
}

// addFile completes the header with the kind, the mode and the content of its file. Nothing else comes from
// this machine.
func addFile(w *tar.Writer, files fs.FS, h tar.Header) error {
	info, err := fs.Lstat(files, h.Name)
	if err != nil {
		return err
	}
	h.Mode = int64(info.Mode().Perm())
	if info.Mode()&fs.ModeSticky != 0 {
		h.Mode |= 0o1000
	}
	var content []byte
	switch info.Mode().Type() {
	case fs.ModeDir:
		h.Typeflag, h.Name = tar.TypeDir, h.Name+"/"
	case fs.ModeSymlink:
		h.Typeflag = tar.TypeSymlink
		h.Linkname, err = fs.ReadLink(files, h.Name)
	default:
		content, err = fs.ReadFile(files, h.Name)
		h.Typeflag, h.Size = tar.TypeReg, int64(len(content))
	}
	if err != nil {
		return err
	}
	if err := w.WriteHeader(&h); err != nil {
		return err
	}
	_, err = w.Write(content)
	return err
}
