package main

import (
	"archive/tar"
	"encoding/json"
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

func TestImageOfTheDockerfile(t *testing.T) {
	dir, archs := t.TempDir(), []string{"amd64", "arm64"}
	args := []string{"../../Dockerfile", filepath.Join(dir, "image"), "1.2.3"}
	for _, arch := range archs {
		if err := os.WriteFile(filepath.Join(dir, arch), []byte("for "+arch), 0o600); err != nil {
			t.Fatal(err)
		}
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
			got += fmt.Sprintf("%s %v %d:%d %q\n", must(h, err).Name, h.FileInfo().Mode(), h.Uid, h.Gid, must(io.ReadAll(files)))
		}
		got += string(must(json.Marshal(must(image.ConfigFile()).Config)))
		want := "linux/" + arch + "\ndata drwxr-xr-x 65532:65532 \"\"\nredoubt -rwxr-xr-x 65532:65532 \"for " + arch + "\"\n" +
			`{"Healthcheck":{"Test":["CMD","/redoubt","health"],"Interval":5000000000,"Timeout":3000000000,"StartPeriod":600000000000},` +
			`"Entrypoint":["/redoubt"],` +
			`"Env":["REDOUBT_DATA_DIR=/data","REDOUBT_ADDR=:6379","REDOUBT_HTTP_ADDR=:7379","REDOUBT_PROTECTED_MODE=no"],` +
			`"User":"65532:65532","Volumes":{"/data":{}},"ExposedPorts":{"16379/tcp":{},"6379/tcp":{},"7379/tcp":{}},"StopSignal":"SIGTERM"}`
		if got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
}

// If such a line were skipped, the image would differ from that of "docker build".
func TestUnknownLinesAreRefused(t *testing.T) {
	for _, line := range []string{
		"WORKDIR /data", "FROM debian", "COPY a /a", "COPY --from=build --chown=1:1 /image /usr",
		`ENV A="b c"`, `ENV A=b \`, "ENV A=$B", "ENTRYPOINT /redoubt", "HEALTHCHECK NONE",
	} {
		if _, err := parseDockerfile("\nFROM scratch\n" + line); err == nil {
			t.Errorf("%s is accepted", line)
		}
	}
}
