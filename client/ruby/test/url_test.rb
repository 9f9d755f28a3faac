# frozen_string_literal: true

require "fileutils"
require_relative "helper"

# The broker's URL, with a certificate authority of one's own.
class UrlTest < DisqoTest
  PASSWORD = "p@ss,w/o?r#d%41+:; é"
  LOGIN = "shop:#{URI.encode_www_form_component(PASSWORD).sub('+', '%20')}@".freeze

  def setup
    super
    folder = Dir.mktmpdir("disqo-ruby")
    @ends << -> { FileUtils.remove_entry(folder) }
    @ca = File.join(folder, "ca.pem")
    @key = File.join(folder, "key.pem")
    system("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj",
           "/CN=test", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", @key, "-out", @ca,
           err: IO::NULL, exception: true)
  end

  def test_the_ca_file_applies_to_discovered_nodes
    first, = cluster.each { |node| secure(node) }
    c = client(url(first).sub("@", "@127.0.0.1:#{Broker.free_port},")) # a node that is down
    assert_equal "PONG", c.call("PING")
    first.stop
    assert_equal "PONG", c.call("PING")
    assert_match(/NOPERM/, assert_raises(Disqo::Refused) { c.add("other", "") }.message)
  end

  def test_ssl_params_override_the_ca_file
    node = secure(broker)
    plain = "disqos://#{LOGIN}127.0.0.1:#{node.port}"
    error = assert_raises(Disqo::Unreachable) { client("#{plain}?ssl_ca_certs=").call("PING") }
    assert_match(/certificate verify failed/, error.message)
    assert_equal "PONG", Disqo::Client.new("#{plain}?ssl_ca_certs=/none", ssl_params: { ca_file: @ca }).call("PING")
    assert_equal "PONG", Disqo::Client.new(url(node), ssl_params: { verify_depth: 2 }).call("PING")
  end

  def test_active_job_and_its_worker_need_only_the_variable
    node = secure(broker)
    environment = { "DISQO_URL" => url(node) }
    jobs = File.join(__dir__, "jobs.rb")
    system(environment, "ruby", "-r", jobs, "-e", "ReportJob.perform_later('hello')", exception: true)
    pid = Process.spawn(environment, "disqo-worker", "--require", jobs, out: IO::NULL)
    @ends << -> { Process.wait(pid) if Process.kill("KILL", pid) }
    assert_includes client(url(node)).get("reports", timeout: Broker::LIMIT).body, "hello"
  end

  def test_a_bad_url_gets_advice_without_its_password
    {
      "disqo://:s3cret@a?ssl_ca_certs=#{@ca}" => "disqos://", "disqos://a?ssl_ca_certs=/none" => "PEM file: /none",
      "disqos://a?ssl_ca_certs=#{@key}" => "PEM file", "disqos://a?ssl_ca_certs=#{@ca},b?ssl_ca_certs=x" => "once",
      "disqo://u:s3cret@" => "no host", "disqo://u:s3cret/x@a" => "percent-encode", "u:s3cret,x@a" => "percent-encode",
      "disqo://:s3cret@a,b?keep_place=true" => 'unknown option "keep_place"', "u:1?s3cret=x@a" => "unknown option:"
    }.each do |url, advice|
      error = assert_raises(ArgumentError, URI::InvalidURIError) { Disqo::Client.new(url) }
      assert_includes error.message, advice
      refute_includes error.full_message, "s3cret"
    end
  end

  private

  def secure(node)
    node.secure(@ca, @key)
    node.call("ACL", "SETUSER", "shop", "on", ">#{PASSWORD}", "~default", "~reports", "+@produce", "+@consume", "+show")
    node
  end

  def url(node) = "disqos://#{LOGIN}127.0.0.1:#{node.port}?ssl_ca_certs=#{@ca}"
end
