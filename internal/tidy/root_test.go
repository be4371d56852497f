package tidy

// root is the directory at which all paths in these tests begin. Each test changes to it. If TestMain did that, the
// cache of "go test" would watch the wrong files, and repeat an old result.
const root = "../.."
