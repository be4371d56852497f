package main

import (
	"archive/tar"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/validate"
)

// must returns the value of a call that cannot fail in a correct image.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestImageOfTheDockerfile(t *testing.T) {
	dir, archs := t.TempDir(), []string{"amd64", "arm64"}
	args := []string{"../../Dockerfile", filepath.Join(dir, "image"), "1.2.3"}
	for _, arch := range archs {
		system, volume := filepath.Join(dir, arch, "system"), filepath.Join(dir, arch, "volume", "data")
		check(t, errors.Join(os.MkdirAll(system, 0o755), os.MkdirAll(volume, 0o755), os.Chmod(volume, os.ModeSticky|0o775)))
		check(t, os.WriteFile(filepath.Join(system, "redoubt"), []byte("for "+arch), 0o700))
		check(t, os.Symlink("redoubt", filepath.Join(system, "link")))
		args = append(args, arch+"="+filepath.Join(dir, arch))
	}
	if err := run(args, "1700000000"); err != nil {
		t.Fatal(err)
	}
	all := must(layout.ImageIndexFromPath(args[1]))
	if err := validate.Index(all); err != nil {
		t.Fatal(err)
	}
	index := must(all.ImageIndex(must(all.IndexManifest()).Manifests[0].Digest))
	for i, arch := range archs {
		entry := must(index.IndexManifest()).Manifests[i]
		image := must(index.Image(entry.Digest))
		got := fmt.Sprintln(entry.Platform)
		for files := tar.NewReader(mutate.Extract(image)); ; {
			h, err := files.Next()
			if err == io.EOF {
				break
			}
			got += fmt.Sprintf("%s %o %d:%d %s%s\n", must(h, err).Name, h.Mode, h.Uid, h.Gid, h.Linkname, must(io.ReadAll(files)))
		}
		got += string(must(json.Marshal(must(image.ConfigFile()).Config)))
		want := "linux/" + arch + "\nlink 777 0:0 redoubt\nredoubt 700 0:0 for " + arch + "\ndata 1775 999:65532 \n" +
			`{"Healthcheck":{"Test":["CMD","/redoubt","health"],"Interval":5000000000,"Timeout":3000000000,"StartPeriod":600000000000},` +
			`"Entrypoint":["/usr/local/bin/docker-entrypoint.sh"],` +
			`"Env":["PATH=/usr/local/bin:/bin","REDOUBT_RUN_AS=999","REDOUBT_DEFAULTS=container"],` +
			`"Volumes":{"/data":{}},"WorkingDir":"/data","ExposedPorts":{"6379/tcp":{}},"StopSignal":"SIGTERM"}`
		if got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
}

// If such a line were skipped, the image would differ from that of "docker build".
func TestUnknownLinesAreRefused(t *testing.T) {
	for _, line := range []string{
		"RUN true", "FROM debian", "COPY a /a", "COPY --from=build --chown=1:1 /image /usr",
		`ENV A="b c"`, `ENV A=b \`, "ENV A=$B", "ENTRYPOINT /redoubt", "HEALTHCHECK NONE",
	} {
		if _, err := parseDockerfile("\nFROM scratch\n" + line); err == nil {
			t.Errorf("%s is accepted", line)
		}
	}
}
