package main

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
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
		return errors.New("usage: SOURCE_DATE_EPOCH=SECONDS image DOCKERFILE DIRECTORY TAG amd64=PROGRAM …")
	}
	dockerfile, dir, tag, programs := args[0], args[1], args[2], args[3:]
	text, err := os.ReadFile(dockerfile)
	if err != nil {
		return err
	}
	s, err := parseDockerfile(string(text))
	if err != nil {
		return fmt.Errorf("%s: %w", dockerfile, err)
	}
	var index v1.ImageIndex = empty.Index
	for _, program := range programs {
		arch, path, _ := strings.Cut(program, "=")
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

func (s *stage) image(arch, programPath string, created time.Time) (v1.Image, error) {
	files, err := s.files(programPath, created)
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

// files returns a tar file with a directory for each volume, and the program at the entrypoint.
func (s *stage) files(programPath string, created time.Time) ([]byte, error) {
	program, err := os.ReadFile(programPath)
	if err != nil {
		return nil, err
	}
	if len(s.config.Entrypoint) == 0 {
		return nil, errors.New("the Dockerfile has no ENTRYPOINT")
	}
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	add := func(kind byte, path string, content []byte) error {
		err := w.WriteHeader(&tar.Header{Typeflag: kind, Name: strings.TrimPrefix(path, "/"), Size: int64(len(content)),
			Mode: 0o755, Uid: s.uid, Gid: s.gid, ModTime: created})
		if err == nil {
			_, err = w.Write(content)
		}
		return err
	}
	for _, volume := range slices.Sorted(maps.Keys(s.config.Volumes)) {
		err = errors.Join(err, add(tar.TypeDir, volume+"/", nil))
	}
	err = errors.Join(err, add(tar.TypeReg, s.config.Entrypoint[0], program), w.Close())
	return out.Bytes(), err
}
