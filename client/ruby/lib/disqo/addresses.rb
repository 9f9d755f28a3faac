# frozen_string_literal: true

require "openssl"
require "redis"
require "uri"
require_relative "node"
require_relative "options"
require_relative "process_name"

module Disqo
  # Addresses reads a client's URL, and makes a Node for each configured or discovered address.
  class Addresses
    FORM = "write disqo://user:password@host:port, and percent-encode special characters in the login"
    OPTIONS = %w[spread discover ssl_ca_certs].freeze
    private_constant :FORM, :OPTIONS

    # @rbs @configured: Array[Node]
    attr_reader :configured

    # @rbs (String, Hash[Symbol, untyped], Integer) -> void
    def initialize(text, options, default_port)
      @urls = text.split(",").reject { |address| address.strip.empty? }.map { |address| parse(address) }
      raise ArgumentError, "no address of a node" if @urls.empty?

      check_options(text)
      @options = with_ca_file(with_login(options, @urls.first))
      @process_name = ProcessName.new
      urls = @urls.map { |url| redis_url(url.hostname, url.port || default_port) }
      @configured = urls.uniq.map { |url| Node.new(url, @options, @process_name) }
    end

    # Whether the URL allows discovery.
    # @rbs () -> bool
    def discover? = !flags("discover").include?("false")

    # Whether the URL asks for spreading over the nodes.
    # @rbs () -> bool
    def spread? = flags("spread").include?("true")

    # Returns the node for an entry of HELLO, unless its address is configured or unusable.
    # @rbs (String, String, Integer) -> Node?
    def discovered(id, host, port)
      url = redis_url(host, port)
      return if host.empty? || @configured.any? { |node| node.url == url }

      Node.new(url, options_at(url), @process_name, id: id)
    rescue URI::Error
      nil
    end

    private

    # The options of each address.
    # @rbs () -> Array[Hash[String, String]]
    def queries = @urls.map { |url| Options.given(URI.decode_www_form(url.query.to_s).to_h) }

    # Returns the values that the addresses give to an option.
    # @rbs (String) -> Array[String]
    def values(name) = queries.filter_map { |query| query[name] }.uniq

    # A name before an @ may be a part of a password that is not percent-encoded, so the error leaves it out.
    # @rbs (String) -> void
    def check_options(text)
      unknown = (queries.flat_map(&:keys) - OPTIONS).first or return
      shown = " #{unknown.inspect}" unless text.match?(/\?.*@/m)
      raise ArgumentError, "an address has an unknown option#{shown}: it takes #{OPTIONS.join(', ')}"
    end

    # @rbs (String) -> Array[String]
    def flags(name)
      wrong = (values(name) - %w[true false]).first
      raise ArgumentError, "#{name} is true or false, not #{wrong.inspect}" if wrong

      values(name)
    end

    # No error quotes the address, because it may have a password.
    # @rbs (String) -> URI::Generic
    def parse(text)
      url = URI(text.include?("://") ? text.strip : "disqo://#{text.strip}")
      raise ArgumentError, "no host in an address: #{FORM}" if url.host.to_s.empty?

      url
    rescue URI::InvalidURIError
      raise URI::InvalidURIError, "an address is not a valid URL: #{FORM}", cause: nil
    end

    # @rbs () -> bool
    def tls_scheme? = %w[disqos rediss].include?(@urls.first.scheme)

    # Adds the URL's ssl_ca_certs, unless the options say whom to trust.
    # @rbs (Hash[Symbol, untyped]) -> Hash[Symbol, untyped]
    def with_ca_file(options)
      file, other = values("ssl_ca_certs")
      return options unless file
      raise ArgumentError, "the addresses have different values for ssl_ca_certs: give it once" if other
      raise ArgumentError, "ssl_ca_certs needs TLS: begin the URL with disqos://" unless tls_scheme? || options[:ssl]

      params = options[:ssl_params].to_h
      return options if params.slice(:ca_file, :ca_path, :cert_store).any?

      check_ca_file(file)
      options.merge(ssl_params: params.merge(ca_file: file))
    end

    # A file that cannot be read would look like a node that is down.
    # @rbs (String) -> void
    def check_ca_file(file)
      OpenSSL::X509::Store.new.add_file(file)
    rescue OpenSSL::X509::StoreError
      raise ArgumentError, "ssl_ca_certs is not a readable PEM file: #{file}"
    end

    # The redis gem logs in only if it has a password. A user without one would run as default.
    # @rbs (Hash[Symbol, untyped], URI::Generic) -> Hash[Symbol, untyped]
    def with_login(options, url)
      return options if options[:password] || password?(url)

      user = options[:username] || URI.decode_www_form_component(url.user.to_s)
      user == "" ? options : options.merge(username: user, password: "")
    end

    # From version 5 on, the redis gem takes the word in "word@host" for a password.
    # @rbs (URI::Generic) -> bool
    def password?(url)
      password = url.password || (url.user if Redis::VERSION.to_i >= 5)
      !password.to_s.empty?
    end

    # @rbs (String, Integer) -> URI::Generic
    def redis_url(host, port)
      url = @urls.first.dup
      url.scheme = tls_scheme? ? "rediss" : "redis"
      url.hostname = host
      url.port = port
      url.userinfo = @urls.first.userinfo # newer uri gems drop it when the host or port changes
      url.user = nil if url.userinfo.to_s.delete(":").empty? # newer redis gems would log in with an empty password
      url
    end

    # The redis gem accepts only a certificate for the host that it dials. So a callback checks the names instead.
    # @rbs (URI::Generic) -> Hash[Symbol, untyped]
    def options_at(url)
      params = @options[:ssl_params].to_h
      tls = url.scheme == "rediss" || @options[:ssl]
      return @options unless tls && params.fetch(:verify_hostname, true)

      check = name_check([url, *@urls].map(&:hostname), params[:verify_callback])
      @options.merge(ssl_params: params.merge(verify_hostname: false, verify_callback: check))
    end

    # OpenSSL calls the check for each certificate of the chain. The node's own has depth 0.
    # @rbs (Array[String], Proc?) -> Proc
    def name_check(names, users_check)
      lambda do |valid, store|
        if valid && store.error_depth.zero?
          valid = names.any? { |name| OpenSSL::SSL.verify_certificate_identity(store.current_cert, name) }
        end
        users_check ? users_check.call(valid, store) : valid
      end
    end
  end
  private_constant :Addresses
end
