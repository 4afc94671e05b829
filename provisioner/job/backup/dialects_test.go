package backup

import (
	"crypto/rand"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/s3server"
)

const (
	r2Host = "0123.r2.cloudflarestorage.com"
	b2Host = "s3.eu-central-003.backblazeb2.com"
)

//nolint:paralleltest // it intercepts the transport
func TestEachProviderKeepsTheContract(t *testing.T) {
	for endpoint, dialect := range map[string]s3server.Dialect{
		"s3.eu-central-1.amazonaws.com": s3server.AWS("eu-central-1"),
		"storage.googleapis.com":        s3server.GCS(),
		r2Host:                          s3server.R2(),
		b2Host:                          s3server.B2("eu-central-003"),
	} {
		t.Run(endpoint, func(t *testing.T) {
			mock := s3server.Intercept(t, dialect, "etcd")
			c := Config{Keep: 1, S3: S3{Endpoint: "https://" + endpoint, Bucket: "etcd", Prefix: "site-a"}}
			storageContract(t, c, func(keyed) int { return mock.Uploads() })

			stored, data := newKeyed(t, c, Plain{}, "sizes").storage, make([]byte, 2*partSize+1)
			must(rand.Read(data))
			for _, size := range []int{partSize, 2*partSize + 1} {
				must(0, stored.put(t.Context(), "file", func(w io.Writer) error { _, err := w.Write(data[:size]); return err }))
				file := must(stored.open(t.Context(), "file"))
				if got := must(io.ReadAll(file)); !slices.Equal(got, data[:size]) || file.Close() != nil {
					t.Errorf("%d bytes came back as %d others", size, len(got))
				}
			}
			if err := stored.remove(t.Context(), "pruned by another process"); err != nil {
				t.Error(err)
			}
		})
	}
}

// The rows are the kinds of host that minio-go tells apart in pkg/s3utils, and those that imply a region.
//
//nolint:paralleltest // it intercepts the transport
func TestRequestsGoToTheConfiguredHost(t *testing.T) {
	const zonal, directory = "s3express-use1-az4.us-east-1.amazonaws.com", "etcd--use1-az4--x-s3"
	frankfurt, virginia := s3server.AWS("eu-central-1"), s3server.AWS("us-east-1")
	for _, test := range []struct {
		endpoint, bucket, region, environment string
		dialect                               s3server.Dialect
		// hosts replace the endpoint's own, with or without the bucket.
		hosts []string
	}{
		{endpoint: "https://s3.eu-central-1.amazonaws.com", dialect: frankfurt},
		{endpoint: "https://s3.eu-central-1.amazonaws.com", dialect: frankfurt, bucket: "etcd.example"},
		{endpoint: "https://s3.dualstack.eu-central-1.amazonaws.com", dialect: frankfurt},
		{endpoint: "https://s3.dualstack.eu-central-1.amazonaws.com", dialect: frankfurt, bucket: "etcd.example"},
		{endpoint: "https://s3-eu-west-1.amazonaws.com", dialect: s3server.AWS("eu-west-1")},
		{endpoint: "https://s3.xx-future-1.amazonaws.com", dialect: s3server.AWS("xx-future-1")},
		{endpoint: "https://s3.us-gov-west-1.amazonaws.com", dialect: s3server.AWS("us-gov-west-1")},
		{endpoint: "https://s3-fips.us-east-1.amazonaws.com", dialect: virginia},
		{endpoint: "https://s3-fips.dualstack.us-east-1.amazonaws.com", dialect: virginia},
		{endpoint: "https://s3.cn-north-1.amazonaws.com.cn", dialect: s3server.AWS("cn-north-1")},
		{endpoint: "https://s3.dualstack.cn-north-1.amazonaws.com.cn", dialect: s3server.AWS("cn-north-1")},
		{endpoint: "https://bucket.vpce-1a2b.s3.eu-central-1.vpce.amazonaws.com", dialect: frankfurt},
		{endpoint: "https://op-01.s3-outposts.eu-central-1.amazonaws.com", dialect: s3server.AWSOutposts("eu-central-1")},
		{endpoint: "https://minio-1.elb.eu-central-1.amazonaws.com", dialect: s3server.MinIO()},
		{endpoint: "https://" + zonal, dialect: s3server.AWSExpress("us-east-1"), bucket: directory},
		{endpoint: "https://s3express-control.us-east-1.amazonaws.com", dialect: s3server.AWSExpress("us-east-1"), bucket: directory, hosts: []string{zonal}},
		{endpoint: "https://s3.amazonaws.com", dialect: frankfurt, hosts: []string{"s3.amazonaws.com", "s3.eu-central-1.amazonaws.com"}},
		{endpoint: "https://s3-external-1.amazonaws.com", dialect: virginia, hosts: []string{"s3-external-1.amazonaws.com", "s3.us-east-1.amazonaws.com"}},
		{endpoint: "https://s3.us-east-1.amazonaws.com", dialect: frankfurt, region: "eu-central-1", hosts: []string{"s3.eu-central-1.amazonaws.com"}},
		{endpoint: "https://s3.us-east-1.amazonaws.com", dialect: frankfurt, environment: "eu-central-1", hosts: []string{"s3.eu-central-1.amazonaws.com"}},
		{endpoint: "https://storage.googleapis.com", dialect: s3server.GCS()},
		{endpoint: "http://storage.googleapis.com", dialect: s3server.GCS()},
		{endpoint: "https://oss-eu-central-1.aliyuncs.com", dialect: s3server.Dialect{}},
		{endpoint: "https://" + r2Host, dialect: s3server.R2(), environment: "eu-central-1"},
		{endpoint: "https://" + b2Host, dialect: s3server.B2("eu-central-003"), environment: "eu-central-1"},
		{endpoint: "http://s3.example.com:9000", dialect: s3server.Ceph()},
	} {
		t.Run(test.endpoint, func(t *testing.T) {
			if test.bucket == "" {
				test.bucket = "etcd"
			}
			mock := s3server.Intercept(t, test.dialect, test.bucket)
			t.Setenv("AWS_REGION", test.environment)
			c := Config{Keep: 1, S3: S3{Endpoint: test.endpoint, Bucket: test.bucket, Region: test.region}}
			r := newKeyed(t, c, Plain{}, "prod")
			r.save(1, "one")
			if saved, err := r.save(2, "two"), r.Check(t.Context()); len(saved.Warnings) > 0 || err != nil || mock.Uploads() != 0 {
				t.Errorf("warnings %q; the check: %v, with %d uploads left", saved.Warnings, err, mock.Uploads())
			}
			r.holds("two")
			if test.hosts == nil {
				test.hosts = []string{must(c.S3.url()).Host}
			}
			for _, host := range mock.Hosts() {
				if !slices.Contains(test.hosts, strings.TrimPrefix(host, test.bucket+".")) {
					t.Errorf("a request went to %s, want %s", host, test.hosts)
				}
			}
		})
	}
}

//nolint:paralleltest // it intercepts the transport
func TestAnEndpointOrRegionThatCannotWorkIsRefusedWithTheReason(t *testing.T) {
	s3server.Intercept(t, s3server.R2(), "etcd")
	for want, c := range map[string]S3{
		"storage.googleapis.com": {Endpoint: "https://storage.europe-west3.rep.googleapis.com", Bucket: "etcd"},
		"backup.s3.region":       {Endpoint: "https://" + r2Host, Bucket: "etcd", Region: "eu-central-1"},
	} {
		if err := newKeyed(t, Config{Keep: 1, S3: c}, Plain{}, "prod").Check(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %s: %v", want, err)
		}
	}
}

//nolint:paralleltest // it intercepts the transport
func TestEachDeniedCallIsNamedOnce(t *testing.T) {
	permissions := []string{"s3:ListBucketMultipartUploads", "s3:DeleteObject", "s3:PutObject", "s3:GetObject", "s3:AbortMultipartUpload"}
	mock := s3server.Intercept(t, s3server.AWS("eu-central-1"), "etcd")
	r := newKeyed(t, Config{Keep: 1, S3: S3{Endpoint: "https://s3.eu-central-1.amazonaws.com", Bucket: "etcd"}}, Plain{}, "prod")
	names := func(text string, want ...string) {
		t.Helper()
		for _, permission := range permissions {
			if n := strings.Count(text, permission); n > 1 || (n == 1) != slices.Contains(want, permission) {
				t.Errorf("%s is named %d times in %q", permission, n, text)
			}
		}
	}
	r.save(1, "one")
	mock.Deny("ListMultipartUploads", "DeleteObject")
	r.save(2, "two")
	names(strings.Join(r.save(3, "three").Warnings, "\n"), "s3:ListBucketMultipartUploads", "s3:DeleteObject")

	mock.Deny("PutObject", "CreateMultipartUpload", "GetObject")
	_, err := r.Save(t.Context(), Source{RaftIndex: 4}, writing("four"))
	if !errors.Is(err, ErrStorage) {
		t.Fatal(err)
	}
	names(err.Error(), "s3:PutObject")
	names(r.Check(t.Context()).Error(), "s3:PutObject")
	_, err = r.read("")
	names(err.Error(), "s3:GetObject")
}
