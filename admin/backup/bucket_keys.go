package backup

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"
)

// keyChain takes the credentials from the first of these that the user has set up: the variables of AWS, a profile in
// ~/.aws, the role of the machine. If that one fails, it is an error. The library's chain would drop the error, and go
// on under another identity. Without any, requests are not signed, which a public bucket allows.
type keyChain struct {
	current credentials.Provider // nil: there are no credentials
	origin  atomic.Value         // a text that explains a refusal
}

// RetrieveWithCredContext implements credentials.Provider.
func (k *keyChain) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	k.current = nil
	variables := &credentials.EnvAWS{}
	keys, _ := variables.RetrieveWithCredContext(cc) // it never fails
	if (keys.AccessKeyID == "") != (keys.SecretAccessKey == "") {
		return keys, errors.New("only one of AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY is set")
	}
	if keys.AccessKeyID != "" {
		return k.use(variables, "AWS_ACCESS_KEY_ID", keys)
	}

	profile := &credentials.FileAWSCredentials{Profile: cmp.Or(os.Getenv("AWS_PROFILE"), "default")}
	exists, err := findProfile(profile.Profile)
	if exists && err == nil {
		keys, err = profile.RetrieveWithCredContext(cc)
	}
	if err != nil {
		return keys, fmt.Errorf("AWS profile %q: %w", profile.Profile, err)
	}
	if keys.AccessKeyID != "" { // a profile may have only a region
		return k.use(profile, fmt.Sprintf("the AWS profile %q", profile.Profile), keys)
	}

	role := &credentials.IAM{}
	if keys, err = role.RetrieveWithCredContext(cc); err == nil {
		return k.use(role, "the role of the machine", keys)
	}
	k.origin.Store(fmt.Sprintf("the request had no credentials: AWS_ACCESS_KEY_ID is not set, "+
		"the AWS profile %q has no keys, and the role of the machine has failed: %v", profile.Profile, err))
	return credentials.Value{SignerType: credentials.SignatureAnonymous}, nil
}

func (k *keyChain) use(p credentials.Provider, origin string, keys credentials.Value) (credentials.Value, error) {
	k.current = p
	k.origin.Store("the credentials are from " + origin)
	return keys, nil
}

// Retrieve implements credentials.Provider.
func (k *keyChain) Retrieve() (credentials.Value, error) { return k.RetrieveWithCredContext(nil) }

// IsExpired implements credentials.Provider.
func (k *keyChain) IsExpired() bool { return k.current == nil || k.current.IsExpired() }

// findProfile reports whether the files of AWS have a profile. Only the default one may be missing. It refuses a
// profile with a role, which the library would ignore.
func findProfile(name string) (exists bool, err error) {
	for _, file := range []struct{ variable, name, prefix string }{
		{"AWS_CONFIG_FILE", "config", "profile "},
		{"AWS_SHARED_CREDENTIALS_FILE", "credentials", ""},
	} {
		path := os.Getenv(file.variable)
		if home, err := os.UserHomeDir(); path == "" && err == nil {
			path = filepath.Join(home, ".aws", file.name)
		}
		if _, err := os.Stat(path); err != nil { // a service may be unable to enter its home
			continue
		}
		content, err := ini.Load(path)
		if ini.IsErrDelimiterNotFound(err) { // that error quotes the line, which may be a secret
			return false, fmt.Errorf("%s has a line without =", path)
		} else if err != nil {
			return false, fmt.Errorf("%s: %w", path, err)
		}
		for _, section := range content.Sections() {
			if section.Name() != file.prefix+name && section.Name() != name {
				continue
			}
			if section.HasKey("role_arn") {
				return true, errors.New("role_arn is not supported. Use a profile with " +
					"credential_process = aws configure export-credentials --profile NAME")
			}
			exists = true
		}
	}
	if !exists && name != "default" {
		return false, errors.New("neither ~/.aws/config nor ~/.aws/credentials has it")
	}
	return exists, nil
}
